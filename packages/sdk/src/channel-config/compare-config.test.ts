import { setConsensusMetadata } from '@heddle/api/internal/channel/consensus-metadata'
import { channelConfigFrom } from '@heddle/core/internal/channel/config/load-config'
import type { GenesisDefinition } from '@heddle/core/internal/channel/genesis/definition'
import { describe, expect, it } from 'vitest'
import { plainChannel, plainDefinition } from '../../../core/test/support/channel/plain-channel.fixture.ts'
import { plainMsp, plainProvider } from '../../../core/test/support/channel/plain-identity.fixture.ts'
import { compareConfig } from './compare-config.ts'
import { revokeCertificates, setAnchorPeers } from './edit-config.ts'

const ledger = plainChannel()
const differences = (changes: Partial<GenesisDefinition>) => compareConfig(plainDefinition(changes), ledger)
const ordering = plainDefinition().ordering

describe('a definition compared with the ledger', () => {
  it('matches the ledger created from it, with or without explicit defaults', () => {
    expect(differences({})).toEqual([])
    expect(
      differences({
        policies: { Readers: 'ANY Readers' },
        ordering: { ...ordering, batchTimeout: 2000, batchSize: { maxMessageCount: 500 } },
      }),
    ).toEqual([])
  })

  it.each<[string, Partial<GenesisDefinition>, object[]]>([
    [
      'the ordering type',
      { ordering: { ...ordering, type: 'kafka' } },
      [{ path: '/Channel/Orderer/ConsensusType', configured: 'kafka', ledger: 'solo' }],
    ],
    [
      'batch limits',
      { ordering: { ...ordering, batchSize: { maxMessageCount: 7 } } },
      [{ path: '/Channel/Orderer/BatchSize/maxMessageCount', configured: '7', ledger: '500' }],
    ],
    [
      'the batch timeout',
      { ordering: { ...ordering, batchTimeout: 100 } },
      [{ path: '/Channel/Orderer/BatchTimeout', configured: '100', ledger: '2000' }],
    ],
    ['the consortium', { consortium: 'carriers' }, [{ path: '/Channel/Consortium', configured: 'carriers', ledger: 'banks' }]],
    [
      'a policy',
      { policies: { Readers: 'ALL Readers', Extra: "OR('A.peer')" } },
      [
        { path: '/Channel/Readers', configured: 'ALL Readers', ledger: 'ANY Readers' },
        { path: '/Channel/Extra', configured: "OR('A.peer')", ledger: '(none)' },
      ],
    ],
    [
      'organizations',
      {
        application: {
          organizations: [
            { name: 'Org1', mspConfig: plainMsp('Org1MSP') },
            { name: 'Org3', mspConfig: plainMsp('Org3MSP') },
          ],
        },
      },
      [
        { path: '/Channel/Application/Org2', configured: '(none)', ledger: 'Org2' },
        { path: '/Channel/Application/Org3', configured: 'Org3', ledger: '(none)' },
      ],
    ],
  ])('reports a difference in %s', (_what, changes, expected) => {
    expect(differences(changes)).toEqual(expected)
  })

  it('reports a different root certificate and a different organization policy', () => {
    const found = differences({
      ordering: {
        ...ordering,
        organizations: [{ name: 'Orderers', mspConfig: plainMsp('ElseMSP'), policies: { Admins: "OR('ElseMSP.admin')" } }],
      },
    })
    expect(found.map(({ path }) => path)).toEqual(['/Channel/Orderer/Orderers/MSP', '/Channel/Orderer/Orderers/Admins'])
    expect(found[1]).toMatchObject({ configured: "OR('ElseMSP.admin')", ledger: "OR('OrdererMSP.admin')" })
  })

  it('ignores what routine config updates change', () => {
    const config = setConsensusMetadata(
      setAnchorPeers(revokeCertificates(ledger.config, 'Org1MSP', Buffer.from('x')), 'Org1', []),
      Uint8Array.of(1),
    )
    expect(compareConfig(plainDefinition(), channelConfigFrom('trade', config, plainProvider))).toEqual([])
  })
})
