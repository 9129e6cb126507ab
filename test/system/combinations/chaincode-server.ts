// Serves the letter of credit's chaincode on Fabric's own shim: `chaincode-server.ts MODULE ADDRESS`.
import { createRequire } from 'node:module'

const [module, address] = process.argv.slice(2)
const shim = createRequire(import.meta.url)('fabric-shim')
await shim.server((await import(module!)).default, { ccid: 'letters', address }).start()
process.stdout.write('listening\n')
