// Serves the letter of credit's chaincode on Fabric's own shim: `chaincode-server.ts MODULE ADDRESS`.
import { createRequire } from 'node:module'

const [module, address] = process.argv.slice(2)
const shim = createRequire(import.meta.url)('fabric-shim')
const chaincode = new (await import(module!)).default()
const Invoke = (stub: unknown): Promise<unknown> =>
  chaincode.invoke(stub).then(
    (result: string) => shim.success(Buffer.from(result)),
    (error: Error) => shim.error(error.message),
  )
await shim.server({ Init: async () => shim.success(), Invoke }, { ccid: 'letters', address }).start()
process.stdout.write('listening\n')
