// A contract as tsc emits it, with decorators and their metadata.
const { Context, Contract, Object: DataType, Property, Transaction } = require('fabric-contract-api')
const { KeyEndorsementPolicy } = require('fabric-shim')

class Asset {}
Property('owner', 'string')(Asset.prototype, 'owner')
DataType()(Asset)

class Assets extends Contract {
  async create({ stub, clientIdentity }, asset, value) {
    const key = stub.createCompositeKey('asset', [asset.owner])
    await stub.putState(key, Buffer.from(JSON.stringify({ value, by: clientIdentity.getID() })))
    const policy = new KeyEndorsementPolicy()
    policy.addOrgs('PEER', 'Org1MSP', 'Org2MSP')
    await stub.setStateValidationParameter(key, policy.getPolicy())
    stub.setEvent('created', Buffer.from(stub.getBinding()))
    return { isAsset: asset instanceof Asset, value, role: clientIdentity.getAttributeValue('role') }
  }

  async list({ stub }) {
    const found = []
    for await (const { value } of stub.getStateByPartialCompositeKey('asset', [])) found.push(JSON.parse(value.toString()))
    return found
  }

  async fail() {
    throw new Error('no such asset')
  }
}

for (const [name, types] of Object.entries({ create: [Asset, Number], list: [], fail: [] })) {
  Reflect.defineMetadata('design:paramtypes', [Context, ...types], Assets.prototype, name)
  Transaction()(Assets.prototype, name)
}

exports.contracts = [Assets]
