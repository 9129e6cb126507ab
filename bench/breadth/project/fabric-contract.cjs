const { Contract } = require('fabric-contract-api')

class Assets extends Contract {
  async getMany(ctx, prefix, length) {
    for (let i = 0; i < Number(length); i++) await ctx.stub.getState(`${prefix}${i}`)
    return length
  }
}

exports.contracts = [Assets]
