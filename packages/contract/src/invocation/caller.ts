import { parseJson, textOf } from '../values/json.ts'

/** The client that signed the proposal. The peer has verified its certificate. */
export interface Caller {
  readonly mspId: string
  /**
   * `MSPID::SUBJECT::ISSUER`, which stays the same when the certificate is renewed. It has the MSP ID because another organization's CA can
   * issue any subject, under any issuer name.
   */
  readonly id: string
  /** The common name. It is unique only within the organization. */
  readonly name: string
  /** The attributes that its CA put into the certificate. Trust them only together with `mspId`. */
  readonly attributes: Readonly<Record<string, string>>
  /** PEM. */
  readonly certificate: string
}

interface Element {
  readonly tag: number
  readonly content: Buffer
}

/** Attribute types of RFC 5280, appendix A, by the hex of their encoded OID. */
const NAME_TYPES: Readonly<Record<string, string>> = {
  '550403': 'CN',
  '550406': 'C',
  '550407': 'L',
  '550408': 'ST',
  '55040a': 'O',
  '55040b': 'OU',
}
/** 1.2.3.4.5.6.7.8.1, the extension in which Fabric CA stores attributes. */
const ATTRIBUTES_OID = '2a03040506070801'
const VERSION_TAG = 0xa0
const EXTENSIONS_TAG = 0xa3

/**
 * Returns the caller for a stub's creator. The certificate is parsed on first use.
 *
 * @param refuse gets the error for a certificate that cannot be parsed, and returns what to throw. Without it, such a caller has an empty
 * subject and issuer.
 */
export function callerOf(
  { mspid: mspId, idBytes }: { mspid: string; idBytes: Uint8Array },
  refuse?: (error: unknown) => unknown,
): Caller {
  const certificate = textOf(idBytes)
  let parsed: ReturnType<typeof parse> | undefined
  const fields = (): ReturnType<typeof parse> => {
    try {
      parsed ??= parse(certificate)
      return parsed
    } catch (error) {
      if (refuse !== undefined) throw refuse(error)
      return { subject: [], issuer: [], attributes: {} }
    }
  }
  return {
    mspId,
    certificate,
    get id() {
      const format = (name: readonly string[][]) => name.map(([type, value]) => `/${type}=${escaped(value!)}`).join('')
      return `${escaped(mspId)}::${format(fields().subject)}::${format(fields().issuer)}`
    },
    get name() {
      return fields().subject.findLast(([type]) => type === 'CN')?.[1] ?? ''
    },
    get attributes() {
      return fields().attributes
    },
  }
}

const escaped = (text: string): string => text.replace(/[/:\\]/g, '\\$&')

/** Reads a TBSCertificate (RFC 5280, section 4.1). Node's own parser does not expose extensions. */
function parse(pem: string) {
  // Parsers disagree on which of several blocks counts, and the peer has verified only one.
  const [, base64] = /^\s*-----BEGIN CERTIFICATE-----([\sA-Za-z0-9+/=]+)-----END CERTIFICATE-----\s*$/.exec(pem) ?? []
  if (base64 === undefined) throw new Error("the caller's identity must be exactly one X.509 certificate in PEM format")
  const [certificate] = children({ tag: 0, content: Buffer.from(base64, 'base64') })
  const fields = children(children(certificate)[0]).filter(({ tag }) => tag !== VERSION_TAG)
  const extensions = children(children(fields.find(({ tag }) => tag === EXTENSIONS_TAG))[0]).map(children)
  const json = extensions.find(([oid]) => oid!.content.toString('hex') === ATTRIBUTES_OID)?.at(-1)?.content
  const { attrs } = Object(json && parseJson(json.toString())) as { attrs?: object }
  const attributes: Record<string, string> = Object.create(null)
  for (const [name, value] of Object.entries(attrs ?? {})) if (typeof value === 'string') attributes[name] = value
  return { issuer: nameOf(fields[2]), subject: nameOf(fields[4]), attributes }
}

function nameOf(name: Element | undefined): string[][] {
  return children(name)
    .flatMap(children)
    .map(children)
    .map(([oid, value]) => {
      const type = oid!.content.toString('hex')
      return [NAME_TYPES[type] ?? type, value!.content.toString()]
    })
}

/** Splits the content of a DER element (X.690, section 8.1). */
function children(parent: Element | undefined): Element[] {
  const elements: Element[] = []
  for (let rest = parent?.content; rest?.length; ) {
    const lengthBytes = rest[1]! < 0x80 ? 0 : rest[1]! - 0x80
    const end = 2 + lengthBytes + (lengthBytes === 0 ? rest[1]! : rest.readUIntBE(2, lengthBytes))
    elements.push({ tag: rest[0]!, content: rest.subarray(2 + lengthBytes, end) })
    rest = rest.subarray(end)
  }
  return elements
}
