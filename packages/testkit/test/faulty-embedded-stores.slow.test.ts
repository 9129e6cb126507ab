// @module-tag extended
import type { Disk } from '@heddle/api/utilities'
import { like } from './collect.fixture.ts'
import { testCorrect, testFaults } from './faulty-plugins.fixture.ts'
import { type AnyPlugin, builtIn, changed } from './remote-plugins.fixture.ts'
import sqliteState, { type Bug } from './sqlite-state.fixture.ts'

const module = new URL('./sqlite-state.fixture.ts', import.meta.url)
const FAILED_WRITE = 'a write to its files'
const FAILED_READ = 'a read of its files'
const CRASH = 'recovers from the files'

const bugs: readonly (readonly [Bug, rule: string])[] = [
  ['has no transaction', FAILED_WRITE],
  ['writes the save point after the transaction', CRASH],
  ['commits after an error', FAILED_WRITE],
  ['commits every 1,000 writes', 'a large commit'],
  ['encodes the batch first, and has no transaction', CRASH],
  ['encodes the batch first, and has no transaction', 'recovers when its process is killed'],
  ['starts empty if it cannot read its rows', FAILED_READ],
  ['starts empty if a commit cannot read its rows', FAILED_READ],
  ['ignores its checksums', 'reports damaged files'],
]
for (const [bug, rule] of bugs)
  testFaults(
    'an embedded state database',
    [[`${bug} (${rule})`, rule, sqliteState, /differs from the model|must fail or return what is stored/]],
    {
      module,
      options: { bug },
    },
  )

testCorrect(sqliteState, /interrupts|recovers|damaged|its files|after close/, { module })

const level = await builtIn('stateDb', 'level')
testFaults(
  'an embedded state database',
  [
    [
      'has one staging store for all channels',
      'a staging store starts empty',
      changed(level, (good) => ({ openStaging: () => good.openStaging!('trade') })),
      /./,
    ],
    [
      'takes any error of a native library for an absent key',
      'a read after close',
      changed(level, (good) => ({
        async open(channel) {
          const db = await good.open(channel)
          return like(db, { get: (...args) => (async () => db.get(...args))().catch(() => undefined) })
        },
      })),
      /get must fail or return what is stored/,
    ],
  ],
  {},
)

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
      'takes a block that it cannot read for an absent one',
      FAILED_READ,
      changed(files, (good) => ({
        async open(channel) {
          const store = await good.open(channel)
          return like(store, { get: (number) => store.get(number).catch(() => undefined) })
        },
      })),
      /get must fail or return what is stored/,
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
