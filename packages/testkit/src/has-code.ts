import assert from 'node:assert/strict'

/** Returns a check for `assert.throws` and `assert.rejects` that the error has one of the codes. */
export function hasCode(...codes: readonly string[]): (error: unknown) => boolean {
  return (error) => {
    const { code } = error as { code?: unknown }
    assert.ok(codes.includes(code as string), `expected code ${codes.join(' or ')}, got ${String(code)}: ${String(error)}`)
    return true
  }
}
