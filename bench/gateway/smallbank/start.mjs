// Runs the chaincode under a Fabric peer, or as a service if CHAINCODE_SERVER_ADDRESS and CHAINCODE_ID are set.
import process from 'node:process'
import { Shim } from 'fabric-shim'
import smallbank from './smallbank.mjs'

const chaincode = {
  Init: () => Shim.success(),
  Invoke: (stub) => smallbank(stub).then(() => Shim.success()),
}
const { CHAINCODE_SERVER_ADDRESS: address, CHAINCODE_ID: ccid } = process.env
if (address === undefined) Shim.start(chaincode)
else await Shim.server(chaincode, { address, ccid }).start()
