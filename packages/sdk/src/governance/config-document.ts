import { isDeepStrictEqual } from 'node:util'
import { ConfigUpdateError } from '@heddle/api/internal/channel/errors'
import { hasPrivateKey } from '@heddle/api/internal/model/pem'
import {
  type Config,
  type ConfigGroup,
  FabricMSPConfig,
  ImplicitMetaPolicy,
  ImplicitMetaPolicyRule,
  type MessageType,
  MSPConfig,
  Policy,
  PolicyType,
  SignaturePolicyEnvelope,
} from '@heddle/api/model'
import { parseSignaturePolicy } from '@heddle/core/internal/channel/policy/policy-text'
import { CONFIG_VALUE_TYPES, CONSENSUS_METADATA_TYPES, policyDocument, valueDocument } from '../inspect/config-document.ts'
import { fromPlain, type Plain, toPlain } from '../inspect/plain.ts'

const FABRIC_MSP = 0

/**
 * Returns the configuration that an edited document describes. Unedited values keep their exact bytes.
 *
 * @throws ConfigUpdateError CONFIG_UPDATE_MALFORMED
 */
export function applyDocument(config: Config, edited: unknown): Config {
  return { ...config, channelGroup: applyGroup('/Channel', config.channelGroup, edited) }
}

function applyGroup(path: string, before: ConfigGroup | undefined, edited: unknown): ConfigGroup {
  const document = fieldsOf(path, edited, ['mod_policy', 'values', 'policies', 'groups'])
  const group: ConfigGroup = {
    version: before?.version ?? 0,
    groups: new Map(),
    values: new Map(),
    policies: new Map(),
    modPolicy: text(path, document.mod_policy),
  }
  for (const [name, each] of entries(`${path}/values`, document.values)) {
    const at = `${path}/${name}`
    const { mod_policy, value } = fieldsOf(at, each, ['mod_policy', 'value'])
    const known = before?.values.get(name)
    const bytes = guarded(at, () =>
      known !== undefined && isDeepStrictEqual(valueDocument(name, known.value), value)
        ? known.value
        : valueBytes(name, value as Plain, known?.value),
    )
    checkNoNewKey(at, bytes, known?.value)
    group.values.set(name, { version: known?.version ?? 0, value: bytes, modPolicy: text(at, mod_policy) })
  }
  for (const [name, each] of entries(`${path}/policies`, document.policies)) {
    const at = `${path}/${name}`
    const { mod_policy, policy } = fieldsOf(at, each, ['mod_policy', 'policy'])
    const known = before?.policies.get(name)
    const encoded = guarded(at, () =>
      known !== undefined && isDeepStrictEqual(policyDocument(known.policy), policy) ? known.policy : policyOf(policy as Plain),
    )
    checkNoNewKey(at, encoded?.value, known?.policy?.value)
    group.policies.set(name, { version: known?.version ?? 0, policy: encoded, modPolicy: text(at, mod_policy) })
  }
  for (const [name, each] of entries(`${path}/groups`, document.groups))
    group.groups.set(name, applyGroup(`${path}/${name}`, before?.groups.get(name), each))
  return group
}

/** Keeps an edit from publishing a private key. What the config already has is ignored, or one member could block every edit. */
function checkNoNewKey(path: string, bytes: Uint8Array | undefined, before: Uint8Array | undefined): void {
  const hasKey = (content: Uint8Array | undefined): boolean => hasPrivateKey(Buffer.from(content ?? []).toString('latin1'))
  if (hasKey(bytes) && !hasKey(before)) throw bad(path, 'it contains a private key; its owner must replace that key')
}

function valueBytes(name: string, value: Plain, before: Uint8Array | undefined): Uint8Array {
  if (name === 'MSP') {
    const fabric = typeof value === 'object' && value !== null && 'rootCerts' in value
    if (!fabric) return messageBytes(MSPConfig as MessageType<object>, value)
    const config = messageBytes(FabricMSPConfig as MessageType<object>, value)
    return MSPConfig.encode({ type: FABRIC_MSP, config })
  }
  const type = CONFIG_VALUE_TYPES[name] as MessageType<object> | undefined
  if (type === undefined) return fromPlain(value, before ?? new Uint8Array(0)) as Uint8Array
  if (name === 'ConsensusType') {
    const { type: consensus, metadata } = (value ?? {}) as { readonly type?: string; readonly metadata?: Plain }
    const fields = CONSENSUS_METADATA_TYPES.get(consensus ?? '') as MessageType<object> | undefined
    if (fields !== undefined && typeof metadata === 'object')
      return messageBytes(type, { ...(value as object), metadata: toPlain(messageBytes(fields, metadata)) })
  }
  // A value without the field `nodes` leaves the earlier list current, so an empty list has to be written explicitly.
  const isEmptied = 'isEmptied' in type.fields && isDeepStrictEqual((value as { readonly nodes?: Plain } | null)?.nodes, [])
  return messageBytes(type, isEmptied ? { ...(value as object), isEmptied } : value)
}

function messageBytes(type: MessageType<object>, value: Plain): Uint8Array {
  const known = Object.keys(type.fields)
  if (typeof value !== 'object' || value === null) throw new TypeError(`expected an object with ${known.join(', ')}`)
  const bytes = type.encode(fromPlain(value, type.create()) as never)
  checkFields(value, type.decode(bytes))
  return bytes
}

/** The encoder skips a field that it does not know, so a misspelled ACL would silently stay open. */
function checkFields(written: unknown, read: unknown): void {
  if (typeof written !== 'object' || written === null || typeof read !== 'object' || read === null) return
  const fields = read instanceof Map ? read : new Map(Object.entries(read))
  for (const [key, each] of Object.entries(written)) {
    if (!fields.has(key)) throw new TypeError(`'${key}' is not one of ${[...fields.keys()].join(', ')}`)
    checkFields(each, fields.get(key))
  }
}

function policyOf(document: Plain): Policy {
  if (typeof document !== 'string') return Policy.create(fromPlain(document, Policy.create()) as never)
  const [, word, subPolicy] = /^(ANY|ALL|MAJORITY)\s+([\w.-]+)$/.exec(document.trim()) ?? []
  if (word !== undefined && subPolicy !== undefined) {
    const rule = ImplicitMetaPolicyRule[word as keyof typeof ImplicitMetaPolicyRule]
    return { type: PolicyType.IMPLICIT_META, value: ImplicitMetaPolicy.encode({ subPolicy, rule }) }
  }
  return { type: PolicyType.SIGNATURE, value: SignaturePolicyEnvelope.encode(parseSignaturePolicy(document)) }
}

function guarded<T>(path: string, build: () => T): T {
  try {
    return build()
  } catch (cause) {
    throw bad(path, (cause as Error).message, cause)
  }
}

function fieldsOf(path: string, value: unknown, names: readonly string[]): Readonly<Record<string, unknown>> {
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    throw bad(path, `expected an object with ${names.join(', ')}`)
  const unknownKey = Object.keys(value).find((key) => !names.includes(key))
  if (unknownKey !== undefined) throw bad(path, `'${unknownKey}' is not one of ${names.join(', ')}`)
  return value as Readonly<Record<string, unknown>>
}

function entries(path: string, value: unknown): [string, unknown][] {
  if (value === undefined || value === null) return []
  if (typeof value !== 'object' || Array.isArray(value)) throw bad(path, 'expected a map')
  return Object.entries(value)
}

function text(path: string, value: unknown): string {
  if (value === undefined || value === null) return ''
  if (typeof value === 'string') return value
  throw bad(path, 'mod_policy must be a string')
}

function bad(path: string, what: string, cause?: unknown): ConfigUpdateError {
  return new ConfigUpdateError('CONFIG_UPDATE_MALFORMED', `${path}: ${what}`, { path }, { cause })
}
