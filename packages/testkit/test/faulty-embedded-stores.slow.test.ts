import type { Disk } from '@heddle/api/utilities'
import { like } from './collect.fixture.ts'
import { testCorrect, testFaults } from './faulty-plugins.fixture.ts'
import { type AnyPlugin, builtIn, changed } from './remote-plugins.fixture.ts'
import sqliteState, { type Bug } from './sqlite-state.fixture.ts'

const module = new URL('./sqlite-state.fixture.ts', import.meta.url)
const INTERRUPTED = 'a commit that is interrupted'
const CRASH = 'recovers from the files'

const bugs: readonly (readonly [Bug, rule: string])[] = [
  ['has no transaction', INTERRUPTED],
  ['writes the save point after the transaction', INTERRUPTED],
  ['commits after an error', INTERRUPTED],
  ['commits every 1,000 writes', 'a large commit'],
  ['encodes the batch first, and has no transaction', CRASH],
  ['encodes the batch first, and has no transaction', 'recovers when its process is killed'],
  ['ignores its checksums', 'reports damaged files'],
]
for (const [bug, rule] of bugs)
  testFaults('an embedded state database', [[`${bug} (${rule})`, rule, sqliteState, /differs from the model/]], {
    module,
    options: { bug },
  })

testCorrect(sqliteState, /interrupted|recovers|damaged/, { module })

const files = await builtIn('blockStore', 'files')
const withDisk = (change: (disk: Disk) => Partial<Disk>): AnyPlugin<'blockStore'> => ({
  ...files,
  create: ({ environment, ...context }, options) =>
    files.create(
      { ...context, environment: { ...environment, disk: like(environment.disk, change(environment.disk)) } },
      options,
    ),
})

testFaults(
  'an embedded block store',
  [
    [
      'does not sync',
      'recovers from a power failure',
      withDisk((disk) => ({ open: async (...args) => like(await disk.open(...args), { datasync: async () => {} }) })),
      /survived/,
    ],
    [
      'acknowledges an append before it has written it',
      CRASH,
      changed(files, (good) => ({
        async open(channel) {
          const store = await good.open(channel)
          return like(store, { appendAll: async (blocks) => void store.appendAll(blocks) })
        },
      })),
      /survived|next write/,
    ],
  ],
  {},
)
