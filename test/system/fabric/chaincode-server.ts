// Serves the chaincode to any number of peers. The arguments are its package ID, its address, and optionally another module with its functions.
import shim from 'fabric-shim'
import { records as defaults } from './records.ts'

const { Shim } = shim
const [ccid = '', address = '', module] = process.argv.slice(2)
const records: typeof defaults = module === undefined ? defaults : (await import(module)).records
const chaincode: shim.ChaincodeInterface = {
  Init: async () => Shim.success(),
  Invoke(stub) {
    const { fcn, params } = stub.getFunctionAndParameters()
    return records[fcn]!(stub, ...params).then(Shim.success, (error: Error) => Shim.error(error.message as never))
  },
}
await Shim.server(chaincode, { ccid, address } as shim.ChaincodeServerOpts).start()
process.stdout.write('listening\n')
