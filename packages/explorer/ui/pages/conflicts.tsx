import type { ConflictReport } from '@heddle/sdk/inspect'
import { Group, Paper, Progress, Stack, Text } from '@mantine/core'
import { useApi, usePaths } from '../api.ts'
import { Key, Version } from '../components/fields.tsx'
import { Loaded, Page, Rows } from '../components/page.tsx'
import { Note } from '../components/value.tsx'
import { recordKeyOf } from '../index-key.ts'

export function ConflictsPage() {
  // The report reads many blocks, so it does not follow each commit.
  const report = useApi<ConflictReport>(`${usePaths().root}/conflicts`, { every: 5_000 })
  return (
    <Page title="Conflicts">
      <Loaded query={report}>
        {({ keys, conflicts, fromBlock, hotKeys }) => (
          <Stack>
            {hotKeys && (
              <Paper withBorder p="md">
                <Text size="sm" c="dimmed" mb="sm">
                  The hottest keys: this peer's gateway has avoided conflicts on them by making proposals wait.
                </Text>
                <Rows
                  rows={hotKeys}
                  empty="No proposal has waited since the peer started."
                  columns={{ Key: (key) => <Key of={key} />, Waits: ({ waits }) => waits }}
                />
              </Paper>
            )}
            <Paper withBorder p="md">
              <Text size="sm" c="dimmed" mb="sm">
                The keys behind the latest read conflicts: {conflicts} from block {fromBlock} on. A key that many transactions
                change at once limits them to about one per block. Split it, or write changes under keys of their own.
              </Text>
              <Rows
                rows={byRecord(keys)}
                empty={conflicts === 0 ? 'No key has caused a conflict in these blocks.' : 'No key was found.'}
                columns={{
                  Key: (key) => <Key of={key} />,
                  Conflicts: ({ count }) => (
                    <Group gap="xs" wrap="nowrap">
                      <Progress value={(100 * count) / conflicts} color="red" w={90} aria-label="Share of the conflicts" />
                      {count}
                    </Group>
                  ),
                  'Latest loser': ({ latest }) => <Version at={latest} />,
                }}
              />
              <Unexplained count={keys.reduce((rest, { count }) => rest - count, conflicts)} />
            </Paper>
          </Stack>
        )}
      </Loaded>
    </Page>
  )
}

/** A phantom conflict is caused by an index entry, but counts for its record. */
function byRecord(keys: ConflictReport['keys']): ConflictReport['keys'] {
  const newestFirst = keys
    .map((each) => ({ ...each, key: recordKeyOf(each.key) }))
    .sort(({ latest: a }, { latest: b }) => b.blockNumber - a.blockNumber || b.txNumber - a.txNumber)
  const groups = Map.groupBy(newestFirst, ({ chaincode, collection, key }) => JSON.stringify([chaincode, collection, key]))
  return [...groups.values()]
    .map((group) => ({ ...group[0]!, count: group.reduce((sum, { count }) => sum + count, 0) }))
    .sort((a, b) => b.count - a.count)
}

function Unexplained({ count }: { readonly count: number }) {
  return (
    count > 0 && (
      <Note>The key of {count} of these conflicts was not found, because its change is too far back or has expired.</Note>
    )
  )
}
