import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import * as limits from '../packages/api/src/model/protocol-limits.ts'
import { PROTOCOL_LIMITS_PAGE } from './protocol-limits.ts'
import { root } from './source-tree.ts'

// Changing one of these values changes the protocol: old and new peers would disagree about the same block.
it('the protocol limits keep their values', () => {
  expect({ ...limits }).toEqual({
    MAX_MESSAGE_BYTES: 104_857_600,
    MAX_MESSAGE_DEPTH: 200,
    MAX_MESSAGE_ELEMENTS: 1_000_000,
    MAX_PROTOBUF_GROUP_DEPTH: 10_000,
    MAX_RWSET_NAMES: 10_000,
    BASE_RWSET_NAMES: 100,
    RWSET_BYTES_PER_NAME: 16,
    MAX_RWSET_NAME_CHARS: 512,
    MAX_PRIVATE_HASH_BYTES: 64,
    MAX_METADATA_ENTRIES: 100,
    MAX_ENDORSEMENTS: 1_000,
    MAX_ENDORSED_BYTES: 1_073_741_824,
    MAX_KEY_POLICY_EVALUATION_BYTES: 200_000_000,
    MAX_PRELOADED_WRITES: 100,
    SMALL_METADATA_BYTES: 1_024,
    MAX_BLOCK_METADATA_BYTES: 268_435_456,
    MAX_BLOCK_RETAINED_VALUE_BYTES: 536_870_912,
    QUERY_BATCH_RESULTS: 100,
    RANGE_MERKLE_DEGREE: 50,
    MAX_RANGE_MERKLE_DEGREE: 100_000,
    MAX_TRANSACTION_RANGE_KEYS: 5_000_000,
    MAX_BLOCK_RANGE_KEYS: 20_000_000,
    RANGE_QUERY_COST_KEYS: 50,
    RANGE_VALUE_BYTES_PER_KEY: 1_024,
    MAX_POLICY_PRINCIPALS: 10_000,
    MAX_POLICY_RULES: 20_000,
    MAX_POLICY_CHECKS: 2_000_000,
    MAX_COMBINED_PRINCIPAL_DEPTH: 16,
    MAX_COMBINED_PRINCIPALS: 1_024,
    BASE_SIGNERS: 100,
    MAX_SIGNERS_PER_MSP: 10,
    MAX_SIGNATURES_PER_SIGNER: 8,
    MAX_IDENTITY_BYTES: 65_536,
    MAX_PEM_CHARS: 1_048_576,
    MAX_DER_BYTES: 1_048_576,
    MAX_DER_ELEMENTS: 1_000,
    MAX_CRL_ELEMENTS: 400_000,
    MAX_CHAIN_CERTIFICATES: 10,
    MAX_CHAIN_SIGNATURE_CHECKS: 100,
    MAX_CONFIG_NAME_CHARS: 249,
    MAX_CONFIG_GROUP_DEPTH: 10,
    MAX_CONFIG_UPDATE_ELEMENTS: 50_000,
    MAX_CONFIG_UPDATE_DECODED_ELEMENTS: 100_000,
    MAX_MSP_CERTIFICATES: 100,
    MAX_MSP_CRLS: 100,
    MAX_MSP_CRL_BYTES: 2_097_152,
  })
})

it('the reference page documents every protocol limit', () => {
  const page = readFileSync(join(root, PROTOCOL_LIMITS_PAGE), 'utf8')
  expect(Object.keys(limits).filter((name) => !page.includes(`| \`${name}\` |`))).toEqual([])
})
