// A key-value store: `put KEY VALUE` and `get KEY`.
export default async function kv(stub) {
  const { fcn, params } = stub.getFunctionAndParameters()
  if (fcn === 'get' && params.length === 1) return stub.getState(params[0])
  if (fcn === 'put' && params.length === 2) return stub.putState(params[0], Buffer.from(params[1]))
  throw new Error('usage: put KEY VALUE, or get KEY')
}
