// Preloaded with `node --import` by tests that run a fixture in a child process. Node cannot strip the decorators of the pipeline
// services, so imports of the packages' sources are redirected to their builds.
import { registerHooks } from 'node:module'

const packages = new URL('../../../', import.meta.url).href
const SOURCE = /^(api|core|sdk|consensus-kit|storage|identity-x509|chaincode-node)\/src\/(.*)\.ts$/

registerHooks({
  resolve(specifier, context, next) {
    const resolved = next(specifier, context)
    const source = resolved.url.startsWith(packages) ? SOURCE.exec(resolved.url.slice(packages.length)) : null
    return source === null ? resolved : next(`${packages}${source[1]}/dist/${source[2]}.js`, context)
  },
})
