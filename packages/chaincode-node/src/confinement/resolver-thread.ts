// Resolves the imports of one confined process with Node's own algorithms. Node never forgets a package.json or a link that it has
// read, so the peer's thread would go on finding the dependencies of an earlier version.

import { createRequire, type ResolveFnOutput, registerHooks } from 'node:module'
import { pathToFileURL } from 'node:url'
import { parentPort } from 'node:worker_threads'
import type { FileReply, ResolveRequest } from './file-requests.ts'

function resolveImport(specifier: string, parentURL: string): string {
  // `import.meta.resolve` takes no parent, and hides that a file is missing.
  let resolved: ResolveFnOutput | undefined
  let failure: unknown
  const hook = registerHooks({
    resolve(_, context, next) {
      try {
        resolved = next(specifier, { ...context, parentURL })
        return resolved
      } catch (error) {
        failure = error
        throw error
      }
    },
  })
  try {
    import.meta.resolve(specifier)
  } finally {
    hook.deregister()
  }
  if (resolved === undefined) throw failure
  return resolved.url
}

function resolve([kind, specifier, parent]: ResolveRequest): FileReply {
  try {
    return {
      value: kind === 'import' ? resolveImport(specifier, parent) : pathToFileURL(createRequire(parent).resolve(specifier)).href,
    }
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    return { error: { code, message } }
  }
}

parentPort!.on('message', (request: ResolveRequest) => parentPort!.postMessage(resolve(request)))
