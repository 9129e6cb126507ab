const shim = require('fabric-shim')

shim.start({
  Init: async () => shim.success(),
  Invoke: async (stub) => shim.success(Buffer.from(`${new shim.ClientIdentity(stub).getMSPID()} at ${stub.getMspID()}`)),
})
