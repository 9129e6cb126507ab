import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import process from 'node:process'
import type { Builder, Project } from '../builder.ts'

/** The characters of a Go import path. It must not begin with a dash, or `go build` would read it as a flag. */
const IMPORT_PATH = /^[\w.~+][\w.~+/-]*$/

/** Builds Go chaincode with `go build`, for the package layouts of Fabric's core/chaincode/platforms/golang. */
export const goBuilder: Builder = {
  type: 'golang',

  async build(context) {
    const { folder, run } = context
    const path = context.path || '.'
    if (!IMPORT_PATH.test(path) || path.split('/').includes('..'))
      throw new Error(`the path '${path.slice(0, 200)}' in metadata.json is not a Go import path`)
    // Version control data is not needed, and reading it fails in a repository that another user owns.
    const build = ['build', '-buildvcs=false', '-buildmode=exe', '-o', executable(context)]
    if (!context.isInstalled) await run('go', [...build, '.'])
    else if (hasModule(folder)) await run('go', [...build, path], { env: { GOWORK: 'off' } })
    else if (hasModule(join(folder, path))) await run('go', [...build, '.'], { cwd: join(folder, path), env: { GOWORK: 'off' } })
    // A package without a module holds a GOPATH, with all its dependencies under src.
    else await run('go', [...build, path], { env: { GO111MODULE: 'off', GOPATH: dirname(folder) } })
  },

  launch: (project) => ({ command: executable(project), args: [], cwd: project.folder, transport: 'grpc' }),
}

function hasModule(folder: string): boolean {
  return existsSync(join(folder, 'go.mod'))
}

function executable({ output }: Project): string {
  return join(output, process.platform === 'win32' ? 'chaincode.exe' : 'chaincode')
}
