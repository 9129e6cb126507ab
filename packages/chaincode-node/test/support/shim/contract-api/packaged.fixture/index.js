const { Contract, JSONSerializer } = require('fabric-contract-api')

class CounterContract extends Contract {
  constructor() {
    super('counter')
  }

  async Double(_ctx, count) {
    return { doubled: count * 2 }
  }

  async Untold() {
    return 'called'
  }
}

class Shouting extends JSONSerializer {
  toBuffer(result, schema) {
    return Buffer.from(`${super.toBuffer(result, schema)}!`)
  }
}

module.exports = {
  contracts: [CounterContract],
  serializers: { transaction: 'shouting', serializers: { shouting: Shouting } },
}
