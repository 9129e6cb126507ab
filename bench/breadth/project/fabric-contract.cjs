const { Contract } = require('fabric-contract-api')
const { records } = require('./functions.mjs')

class Assets extends Contract {
  async putMany(ctx, prefix, length) {
    return String(await records.putMany(ctx.stub, prefix, length))
  }

  async getMany(ctx, prefix, length) {
    return String(await records.getMany(ctx.stub, prefix, length))
  }
}

exports.contracts = [Assets]
