// What a ConfigUpdate writes, from its bytes alone.

import { isDeepStrictEqual } from 'node:util'
import { type Config, type ConfigGroup, type ConfigPolicy, ConfigUpdate, type ConfigValue } from '@heddle/api/model'

type Element = ConfigGroup | ConfigValue | ConfigPolicy
type Kind = 'groups' | 'values' | 'policies'
/** The way from the channel's group to an element. */
type Keys = readonly (readonly [Kind, string])[]

export interface WrittenElement {
  /** Such as `/Channel/Orderer/ConsensusType`. */
  readonly path: string
  readonly keys: Keys
  readonly element: Element
  /** Whether it is a new group, or lies in one. */
  readonly isInNewGroup: boolean
}

const SINGULAR = { groups: 'group', values: 'value', policies: 'policy' } as const
const KINDS: readonly Kind[] = ['groups', 'values', 'policies']

/** A write set lists unchanged elements by version only. They have no mod_policy, which every written element needs. */
export const isWritten = ({ modPolicy }: Element): boolean => modPolicy !== ''

/** @throws DecodeError */
export function writtenElements(update: Uint8Array): WrittenElement[] {
  const written: WrittenElement[] = []
  const visit = (element: Element, keys: Keys, isInNewGroup: boolean): void => {
    const path = ['/Channel', ...keys.map(([, name]) => name)].join('/')
    if (isWritten(element)) written.push({ path, keys, element, isInNewGroup })
    if (!('groups' in element)) return
    for (const kind of KINDS)
      for (const [name, child] of element[kind]) {
        const isNew = kind === 'groups' && child.version === 0 && isWritten(child)
        visit(child, [...keys, [kind, name]], (isInNewGroup || isNew) && child.version === 0)
      }
  }
  visit(ConfigUpdate.decode(update).writeSet!, [], false)
  return written
}

export function elementAt({ channelGroup }: Config, keys: Keys): Element | undefined {
  let element: Element | undefined = channelGroup
  for (const [kind, name] of keys) element = element !== undefined && 'groups' in element ? element[kind].get(name) : undefined
  return element
}

/** Returns the elements of a group, as in `group Org1`. Elements of different kinds may have the same name. */
export const namesIn = (group: ConfigGroup): string[] =>
  KINDS.flatMap((kind) => [...group[kind].keys()].map((name) => `${SINGULAR[kind]} ${name}`))

/** Returns whether a written element differs from the existing one by its version alone. */
export function isUnchanged(written: Element, existing: Element | undefined): boolean {
  const content = (element: Element): unknown => {
    if ('groups' in element) return namesIn(element).sort()
    if ('value' in element) return Buffer.from(element.value)
    return [element.policy?.type, Buffer.from(element.policy?.value ?? [])]
  }
  return existing?.modPolicy === written.modPolicy && isDeepStrictEqual(content(written), content(existing))
}
