import { MAX_LIST_ELEMENTS } from '../limits.ts'
import type { Attribute, Identity } from '../registry/records.ts'

/** The attributes that the CA itself interprets. */
export const Hf = {
  ROLES: 'hf.Registrar.Roles',
  DELEGATE_ROLES: 'hf.Registrar.DelegateRoles',
  ATTRIBUTES: 'hf.Registrar.Attributes',
  REVOKER: 'hf.Revoker',
  INTERMEDIATE_CA: 'hf.IntermediateCA',
  GEN_CRL: 'hf.GenCRL',
  AFFILIATION_MANAGER: 'hf.AffiliationMgr',
  ENROLLMENT_ID: 'hf.EnrollmentID',
  TYPE: 'hf.Type',
  AFFILIATION: 'hf.Affiliation',
} as const

type Kind = 'boolean' | 'list' | 'fixed'

const KINDS: ReadonlyMap<string, Kind> = new Map<string, Kind>([
  [Hf.REVOKER, 'boolean'],
  [Hf.INTERMEDIATE_CA, 'boolean'],
  [Hf.GEN_CRL, 'boolean'],
  [Hf.AFFILIATION_MANAGER, 'boolean'],
  [Hf.ROLES, 'list'],
  [Hf.DELEGATE_ROLES, 'list'],
  [Hf.ATTRIBUTES, 'list'],
  [Hf.ENROLLMENT_ID, 'fixed'],
  [Hf.TYPE, 'fixed'],
  [Hf.AFFILIATION, 'fixed'],
])

/** The attributes of a registrar with all permissions, like Fabric CA's bootstrap identity. */
export const REGISTRAR_ATTRIBUTES: readonly Attribute[] = [
  { name: Hf.ROLES, value: '*' },
  { name: Hf.DELEGATE_ROLES, value: '*' },
  { name: Hf.ATTRIBUTES, value: '*' },
  { name: Hf.REVOKER, value: 'true' },
  { name: Hf.INTERMEDIATE_CA, value: 'true' },
  { name: Hf.GEN_CRL, value: 'true' },
  { name: Hf.AFFILIATION_MANAGER, value: 'true' },
]

type Holder = { readonly attributes: readonly Attribute[] }

export function attributeOf(holder: Holder, name: string): string | undefined {
  return holder.attributes.find((each) => each.name === name)?.value
}

/** Parses a boolean attribute like Go's strconv.ParseBool. Returns undefined if it is invalid. */
export function parseBool(text: string): boolean | undefined {
  if (/^(?:1|t|T|TRUE|true|True)$/.test(text)) return true
  return /^(?:0|f|F|FALSE|false|False)$/.test(text) ? false : undefined
}

export function isTrue(holder: Holder, name: string): boolean {
  return parseBool(attributeOf(holder, name) ?? '') === true
}

/** Returns whether a comma-separated list contains an element, the way Fabric CA looks for `*`. */
export function listHas(list: string, element: string): boolean {
  return list.split(',').some((each) => each.trim() === element)
}

/** Adds the fixed attributes for enrollment ID, type and affiliation to the requested ones. */
export function withFixed(
  attributes: readonly Attribute[],
  { id, type, affiliation }: { readonly id: string; readonly type: string; readonly affiliation: string },
): Attribute[] {
  const fixed = [
    { name: Hf.ENROLLMENT_ID, value: id, ecert: true },
    { name: Hf.TYPE, value: type, ecert: true },
    { name: Hf.AFFILIATION, value: affiliation, ecert: true },
  ]
  return [...attributes.filter(({ name }) => fixed.every((each) => each.name !== name)), ...fixed]
}

/** Applies attribute changes. An empty value removes the attribute. */
export function changed(present: readonly Attribute[], requested: readonly Attribute[]): Attribute[] {
  const result = new Map(present.map((each) => [each.name, each]))
  for (const each of requested)
    if (each.value === '') result.delete(each.name)
    else result.set(each.name, each)
  return [...result.values()]
}

/**
 * Returns why a registrar may not assign these attributes, or undefined if it may (lib/attr in Fabric CA).
 *
 * @param subject the identity in its current state, or undefined if it is being registered
 */
export function refusalOfAttributes(
  requested: readonly Attribute[],
  subject: Holder | undefined,
  registrar: Holder,
): string | undefined {
  for (const attribute of requested) {
    const refusal = refusalOf(attribute, requested, subject, registrar)
    if (refusal !== undefined) return refusal
  }
  return undefined
}

function refusalOf(
  { name, value }: Attribute,
  requested: readonly Attribute[],
  subject: Holder | undefined,
  registrar: Holder,
): string | undefined {
  const allowed = attributeOf(registrar, Hf.ATTRIBUTES)
  if (allowed === undefined || allowed === '') return `the registrar has no '${Hf.ATTRIBUTES}' and can register no attributes`
  if (!matcherOf(allowed)(name)) return `'${name}' is not among the registrar's '${Hf.ATTRIBUTES}'`
  const kind = KINDS.get(name)
  if (kind === undefined) return name.startsWith('hf.') ? `'${name}' has the reserved prefix 'hf.' and is not known` : undefined
  if (kind === 'fixed') return `'${name}' has a fixed value`
  const own = attributeOf(registrar, name)
  if (own === undefined) return `'${name}' can be registered only by a registrar that has it`
  if (kind === 'boolean') return refusalOfBoolean(name, value, own)
  if (value === '') return undefined
  if (elements(value).length > MAX_LIST_ELEMENTS) return `'${name}' has more than ${MAX_LIST_ELEMENTS} elements`
  if (name === Hf.ATTRIBUTES) return refusalOfAttributeList(value, requested, subject, matcherOf(own))
  if (!listHas(own, '*') && !isSubset(value, own)) return `the values of '${name}' are not a subset of the registrar's`
  if (name === Hf.DELEGATE_ROLES) return refusalOfDelegation(requested, subject)
  return undefined
}

function refusalOfBoolean(name: string, value: string, own: string): string | undefined {
  const has = parseBool(own)
  if (has !== true) return `the registrar's own value of '${name}' is not true`
  return value === '' || parseBool(value) !== undefined ? undefined : `'${value}' is not a valid value for '${name}'`
}

/** An identity that may register an `hf.` attribute must have that attribute itself. */
function refusalOfAttributeList(
  value: string,
  requested: readonly Attribute[],
  subject: Holder | undefined,
  isAllowed: (name: string) => boolean,
): string | undefined {
  for (const element of elements(value)) {
    if (!isAllowed(element)) return `'${element}' is not among the registrar's '${Hf.ATTRIBUTES}'`
    if (!element.startsWith('hf.') || requested.some(({ name }) => name === element)) continue
    if (subject === undefined || attributeOf(subject, element) === undefined)
      return `'${element}' in '${Hf.ATTRIBUTES}' is an attribute that the identity does not have`
  }
  return undefined
}

function refusalOfDelegation(requested: readonly Attribute[], subject: Holder | undefined): string | undefined {
  const requestedRoles = requested.find(({ name }) => name === Hf.ROLES)?.value ?? ''
  const roles = requestedRoles === '' && subject !== undefined ? (attributeOf(subject, Hf.ROLES) ?? '') : requestedRoles
  const delegated = requested.find(({ name }) => name === Hf.DELEGATE_ROLES)?.value ?? ''
  return listHas(roles, '*') || isSubset(delegated, roles) ? undefined : `'${Hf.DELEGATE_ROLES}' has more than '${Hf.ROLES}'`
}

function elements(list: string): string[] {
  return list.replaceAll(' ', '').split(',')
}

/** Returns a test for the names that a list allows. An element that ends in stars is a prefix. */
function matcherOf(list: string): (name: string) => boolean {
  const patterns = elements(list)
  const prefixes = patterns.flatMap((pattern) => {
    let end = pattern.length
    while (pattern[end - 1] === '*') end--
    return end < pattern.length ? pattern.slice(0, end) : []
  })
  return (name) => patterns.includes(name) || prefixes.some((prefix) => name.startsWith(prefix))
}

/** Compares case-insensitively, as Fabric CA does for roles. */
function isSubset(small: string, big: string): boolean {
  const all = big.split(',').map((each) => each.toLowerCase())
  return small.split(',').every((each) => each === '' || all.includes(each.toLowerCase()))
}

/** Returns an identity with the root affiliation, no secret and no enrollment limit. */
export function newIdentity(id: string, type: string): Identity {
  const bare = { id, type, affiliation: '' }
  return {
    ...bare,
    attributes: withFixed([], bare),
    maxEnrolments: -1,
    enrolments: 0,
    revoked: false,
    incorrect: 0,
    secret: undefined,
  }
}
