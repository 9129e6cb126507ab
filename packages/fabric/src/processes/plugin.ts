// The entry point of `@heddle/fabric/processes`: the runtime plugin for chaincode that the peer builds and starts.

import { definePlugin } from '@heddle/api/chaincode-runtime'
import { DEFAULT_PROCESS_OPTIONS as DEFAULTS, type ProcessOptions } from './options.ts'
import { ProcessRuntime } from './process-runtime.ts'

export type { ProcessOptions }

const flag = (value: boolean, description: string) => ({ type: 'boolean', default: value, description })
const text = (description: string) => ({ type: 'string', minLength: 1, description })
/** The maximum is the longest delay of a Node.js timer. */
const duration = (value: number, description: string) => ({
  type: 'integer',
  minimum: 1,
  maximum: 2 ** 31 - 1,
  default: value,
  description,
})

/** The runtime that builds Node.js, Go and Java chaincode, and runs it in child processes. */
const plugin = definePlugin<'chaincodeRuntime', Partial<ProcessOptions>>({
  name: '@heddle/fabric/processes',
  provides: 'chaincodeRuntime',
  capabilities: { isolated: true },
  options: {
    type: 'object',
    additionalProperties: false,
    properties: {
      unconfined: flag(DEFAULTS.unconfined, 'Allow Go and Java chaincode and the build scripts of any project.'),
      installScripts: flag(DEFAULTS.installScripts, 'Run the install scripts of npm packages. Requires unconfined.'),
      user: text('OS user that runs builds and chaincode, as a name or UID:GID.'),
      folder: text("Folder for builds. Default: chaincodes/builds in the peer's data folder."),
      env: {
        type: 'object',
        additionalProperties: { type: 'string' },
        description: 'Additional environment variables for builds and chaincode.',
      },
      buildTimeout: duration(DEFAULTS.buildTimeout, 'How long a build may take, in milliseconds.'),
      startTimeout: duration(DEFAULTS.startTimeout, 'How long a process may take to register, in milliseconds.'),
      development: flag(DEFAULTS.development, "Set by heddle dev: unconfined, and builds get the user's environment."),
    },
  },
  create: (context, options) => new ProcessRuntime(context, { ...DEFAULTS, ...options }),
})

export default plugin
