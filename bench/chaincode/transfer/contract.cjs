const { Contract } = require('fabric-contract-api')
const transfer = require('./transfer.cjs')

class Assets extends Contract {
  transfer(ctx, id, owner) {
    return transfer(ctx.stub, id, owner)
  }
}

exports.contracts = [Assets]
