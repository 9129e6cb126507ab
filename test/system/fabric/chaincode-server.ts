// Serves the chaincode to any number of peers. The arguments are its package ID and its address.
import shim from 'fabric-shim'
import { records } from './records.ts'

const { Shim } = shim
const [ccid = '', address = ''] = process.argv.slice(2)
const chaincode: shim.ChaincodeInterface = {
  Init: async () => Shim.success(),
  Invoke(stub) {
    const { fcn, params } = stub.getFunctionAndParameters()
    return records[fcn]!(stub, ...params).then(Shim.success, (error: Error) => Shim.error(error.message as never))
  },
}
await Shim.server(chaincode, { ccid, address } as shim.ChaincodeServerOpts).start()
process.stdout.write('listening\n')
