import { definePlugin, orderingFromLog } from '@heddle/consensus-kit'
import { FileLog } from './file-log.ts'

/** A single-node ordering plugin backed by a log file on the node's disk. */
export default definePlugin<'ordering', { folder?: string }>({
  name: 'file-log',
  provides: 'ordering',
  capabilities: { faultModel: 'none', simulable: true, nodes: { min: 1, max: 1 } },
  options: {
    type: 'object',
    additionalProperties: false,
    properties: {
      folder: { type: 'string', default: 'file-log', description: "Folder for the logs, inside the node's data folder." },
    },
  },
  nodeFolders: ({ folder = 'file-log' }) => [folder],
  create: ({ environment }, { folder = 'file-log' }) =>
    orderingFromLog({
      provider: {
        isLocal: true,
        start: async () => {},
        stop: async () => {},
        open: async (channel) => new FileLog(environment.disk, `${folder}/${channel}.log`),
      },
    }),
})
