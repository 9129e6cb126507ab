import type { ChaincodeView, CollectionView, DefinitionView } from '@heddle/sdk/inspect'
import { Paper, Stack } from '@mantine/core'
import { useParams } from 'wouter'
import { useApi, usePaths } from '../api.ts'
import { Data, To } from '../components/fields.tsx'
import { Empty, Facts, Loaded, Page, Rows, Section } from '../components/page.tsx'
import { Note } from '../components/value.tsx'
import { Step } from './blocks.tsx'

export function ChaincodesPage() {
  const paths = usePaths()
  return (
    <Page title="Chaincodes">
      <Paper withBorder p="md">
        <Loaded query={useApi<ChaincodeView[]>(`${paths.root}/chaincodes`)}>
          {(all) => (
            <Rows
              rows={all}
              empty="No chaincode is defined on this channel yet."
              columns={{
                Name: ({ name }) => (
                  <To href={paths.chaincode(name)}>
                    <Data>{name}</Data>
                  </To>
                ),
                Version: ({ version }) => <Data>{version}</Data>,
                Sequence: sequenceText,
                Collections: ({ collections }) => (collections.length === 0 ? 'none' : <Data>{collections.join(', ')}</Data>),
              }}
            />
          )}
        </Loaded>
      </Paper>
    </Page>
  )
}

export function ChaincodePage() {
  const path = usePaths().chaincode(useParams().chaincode!)
  return (
    <Page title="Chaincode" aside={<Step label="Browse its state" href={`${path}/state`} />}>
      <Loaded query={useApi<DefinitionView>(path)}>
        {(view) => (
          <>
            <Section title="Definition">
              <Facts
                facts={{
                  Name: <Data>{view.name}</Data>,
                  Version: <Data>{view.version}</Data>,
                  Sequence: sequenceText(view),
                  Endorsement: policy(view.endorsement),
                  'Resolves to': policy(view.channelPolicy),
                  Initialization: view.initRequired ? 'required' : 'not required',
                }}
              />
            </Section>
            <Section title="Collections">
              <Stack>
                {view.collections.length === 0 && <Empty>It has only the implicit collection of each organization.</Empty>}
                {view.collections.map((each, index) => (
                  <Collection key={index} view={each} />
                ))}
                {view.omittedCollections && <Note>{view.omittedCollections} more collections are not shown.</Note>}
              </Stack>
            </Section>
          </>
        )}
      </Loaded>
    </Page>
  )
}

function Collection({ view }: { readonly view: CollectionView }) {
  return (
    <Paper withBorder px="sm" py={6}>
      <Facts
        facts={{
          Name: <Data>{view.name}</Data>,
          Members: policy(view.policy),
          Endorsement: policy(view.endorsement) ?? 'as for the chaincode',
          'Read by': view.memberOnlyRead ? 'clients of members' : 'any client',
          'Written by': view.memberOnlyWrite ? 'clients of members' : 'any client',
          'Sent to': `${view.requiredPeerCount} to ${view.maxPeerCount} other peers at endorsement`,
          Expires: view.blockToLive === 0 ? 'never' : `after ${view.blockToLive.toLocaleString('en')} blocks`,
        }}
      />
    </Paper>
  )
}

const policy = (text: string | undefined) => text && <Data length={text.length}>{text}</Data>
const sequenceText = ({ sequence }: { readonly sequence: number }) => sequence || 'legacy lifecycle'
