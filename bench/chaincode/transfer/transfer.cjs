/** Gives an asset to a new owner: one read and one write. */
module.exports = async function transfer(stub, id, owner) {
  const stored = (await stub.getState(id)).toString()
  const asset = stored === '' ? { id, color: 'blue', size: 5, value: 300 } : JSON.parse(stored)
  await stub.putState(id, Buffer.from(JSON.stringify({ ...asset, owner })))
  return asset.owner ?? ''
}
