/** Returns the edit distance between two strings: insertions, deletions, substitutions and adjacent transpositions. */
export function distance(a: string, b: string): number {
  let before: number[] = []
  let last = Array.from({ length: b.length + 1 }, (_, j) => j)
  for (let i = 1; i <= a.length; i++) {
    const row = [i]
    for (let j = 1; j <= b.length; j++) {
      const same = a[i - 1] === b[j - 1] ? 0 : 1
      let edits = Math.min(last[j]! + 1, row[j - 1]! + 1, last[j - 1]! + same)
      if (i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1]) edits = Math.min(edits, before[j - 2]! + 1)
      row.push(edits)
    }
    before = last
    last = row
  }
  return last[b.length]!
}

/** Returns the closest name, ignoring case, or undefined if none is close. */
export function nearest(name: string, names: Iterable<string>): string | undefined {
  // Plain JavaScript callers may pass a non-string.
  const wanted = String(name).toLowerCase().slice(0, 100)
  let best: string | undefined
  // In a two-letter name, at least one letter must match.
  let threshold = Math.min(Math.max(2, Math.floor(wanted.length / 3)) + 1, wanted.length)
  for (const candidate of names) {
    const edits = distance(wanted, candidate.toLowerCase())
    if (edits < threshold) {
      threshold = edits
      best = candidate
    }
  }
  return best
}

/** Returns a message suffix that suggests the closest name or, failing that, lists the valid names. */
export function suggestion(name: string, names: readonly string[]): string {
  const near = nearest(name, names)
  if (near !== undefined) return `; did you mean '${near}'?`
  return names.length > 0 && names.length <= 20 ? `; choose one of ${names.join(', ')}` : ''
}

/** Like {@link suggestion}, for an MSP ID. The usual mistake is the name of the organization, such as `Org1` for `Org1MSP`. */
export function mspSuggestion(mspId: string, known: readonly string[]): string {
  return known.includes(`${mspId}MSP`) ? `; did you mean '${mspId}MSP'?` : suggestion(mspId, [...new Set(known)])
}
