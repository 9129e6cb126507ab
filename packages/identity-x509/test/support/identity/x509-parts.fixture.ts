import fc from 'fast-check'
import { element, sequence } from '../crypto/der.fixture.ts'

/** Generators of valid, nearly valid and invalid certificate and revocation list fields, for comparing the two parsers. */

export const length = (max: number) => ({ minLength: 0, maxLength: max })
export const bytes = (max = 12) => fc.uint8Array(length(max))
export const common = <T>(usual: T, other: fc.Arbitrary<T>) => fc.oneof({ weight: 6, arbitrary: fc.constant(usual) }, other)

/** A well-formed or nearly well-formed element with any tag. */
export const anyElement: fc.Arbitrary<Uint8Array> = fc.letrec<{ node: Uint8Array }>((tie) => ({
  node: fc.oneof(
    { depthSize: 'small' },
    fc.tuple(fc.nat(255), bytes()).map(([tag, content]) => element(tag, content)),
    fc
      .tuple(fc.constantFrom(0x30, 0x31, 0xa0, 0x04, 0x03), fc.array(tie('node'), length(4)))
      .map(([tag, parts]) => element(tag, ...parts)),
  ),
})).node

const oid = (...content: number[]) => element(0x06, Uint8Array.from(content))
const anyOid = fc.oneof(
  fc.constantFrom(oid(0x55, 4, 3), oid(0x55, 4, 11), oid(0x2a, 0x86, 0x48, 0xce, 0x3d, 2, 1), oid(0x2b, 0x65, 0x70)),
  bytes(7).map((content) => element(0x06, content)),
  fc.array(fc.nat(127), { minLength: 1, maxLength: 6 }).map((arcs) => oid(...arcs)),
)
export const anyAlgorithm = fc
  .tuple(anyOid, fc.option(fc.oneof(fc.constant(element(0x05)), anyOid, anyElement), { nil: undefined }))
  .map(([id, parameters]) => sequence(id, ...(parameters === undefined ? [] : [parameters])))

const anyText = fc.oneof(
  fc
    .tuple(fc.constantFrom(0x0c, 0x13, 0x16, 0x14, 0x1e), fc.string({ unit: 'binary', maxLength: 8 }))
    .map(([tag, text]) => element(tag, Buffer.from(text))),
  fc.tuple(fc.constantFrom(0x0c, 0x13, 0x16), bytes(6)).map(([tag, content]) => element(tag, content)),
  anyElement,
)
export const anyName = fc
  .array(
    fc
      .array(
        fc.tuple(anyOid, anyText).map((parts) => sequence(...parts)),
        length(2),
      )
      .map((parts) => element(0x31, ...parts)),
    length(3),
  )
  .map((sets) => sequence(...sets))

const digits = (max: number) => fc.nat(max).map((value) => String(value).padStart(2, '0'))
export const anyTime = fc
  .tuple(
    fc.constantFrom('', '', '19', '20', '00', '18', '99'),
    digits(99),
    digits(13),
    digits(32),
    digits(24),
    digits(60),
    digits(60),
    common('Z', fc.constantFrom('', '.5Z', '+0100', 'z')),
  )
  .map(([century, ...rest]) => element(century === '' ? 0x17 : 0x18, Buffer.from([century, ...rest].join(''))))

const anyExtensionValue = fc.oneof(
  bytes(20),
  anyElement,
  fc
    .tuple(
      fc.boolean(),
      fc.option(
        fc.oneof(
          fc.nat(255).map((n) => Uint8Array.of(n)),
          bytes(3),
        ),
        { nil: undefined },
      ),
    )
    .map(([isCA, path]) =>
      sequence(...(isCA ? [Uint8Array.of(1, 1, 255)] : []), ...(path === undefined ? [] : [element(0x02, path)])),
    ),
  fc.tuple(fc.nat(8), bytes(3)).map(([unused, bits]) => element(0x03, Uint8Array.of(unused), bits)),
  fc.array(anyOid, length(3)).map((ids) => sequence(...ids)),
  bytes(8).map((id) => element(0x04, id)),
  bytes(8).map((id) => sequence(element(0x80, id))),
)
export const anyExtension = fc
  .tuple(
    fc.oneof(
      fc.constantFrom(14, 15, 19, 35, 37, 30, 17).map((id) => oid(0x55, 0x1d, id)),
      anyOid,
    ),
    common(
      undefined,
      fc.constantFrom(Uint8Array.of(1, 1, 255), Uint8Array.of(1, 1, 0), Uint8Array.of(1, 1, 1), Uint8Array.of(1, 2, 255, 255)),
    ),
    anyExtensionValue,
  )
  .map(([id, critical, value]) => sequence(id, ...(critical === undefined ? [] : [critical]), element(0x04, value)))

/** Changes, removes or inserts one to three bytes, and sometimes truncates. */
export const mutationsOf = (originals: readonly Uint8Array[]): fc.Arbitrary<Uint8Array> =>
  fc
    .tuple(
      fc.constantFrom(...originals),
      fc.array(fc.tuple(fc.nat(), fc.nat(255), fc.constantFrom('set', 'set', 'flip', 'drop', 'insert')), {
        minLength: 1,
        maxLength: 3,
      }),
    )
    .map(([certificate, changes]) => {
      const out = [...certificate]
      for (const [where, value, how] of changes) {
        const at = where % out.length
        if (how === 'set') out[at] = value
        else if (how === 'flip') out[at]! ^= 1 << (value & 7)
        else out.splice(at, how === 'drop' ? 1 : 0, ...(how === 'drop' ? [] : [value]))
      }
      return Uint8Array.from(out)
    })
