// Turns the code blocks of a tutorial into steps. test/README.md describes the notation, under "Test the tutorials".

export type Step =
  | { readonly kind: 'write' | 'edit' | 'excerpt'; readonly path: string; readonly code: string }
  | { readonly kind: 'run'; readonly code: string; output: string; fails: boolean }
  | { readonly kind: 'start' | 'watch'; readonly terminal: string; readonly code: string }

/**
 * Returns what a reader of this page does, in order.
 *
 * @throws Error for a code block that would not be checked
 */
export function stepsOf(markdown: string): Step[] {
  if (/^[ >]+```/m.test(markdown)) throw new Error('an indented code block would not be run')
  const steps: Step[] = []
  for (const [, language, title = '', code = ''] of markdown.matchAll(/^```(\w*) ?([^\n]*)\n(.*?)^```$/gms)) {
    if (language === 'mermaid') continue
    const last = steps.at(-1)
    const [, subject = ''] = title.split(' of ')
    if (language === 'sh' && title === '') steps.push({ kind: 'run', code, output: '', fails: false })
    else if (/^terminal \d$/.test(title)) steps.push({ kind: 'start', terminal: title, code })
    else if (/^(output|error)$/.test(title) && last?.kind === 'run' && last.output === '')
      Object.assign(last, { output: code, fails: title === 'error' })
    else if (title === 'output' && last?.kind === 'start') steps.push({ kind: 'watch', terminal: last.terminal, code })
    else if (title.startsWith('output of ')) steps.push({ kind: 'watch', terminal: subject, code })
    else if (title.startsWith('excerpt of ')) steps.push({ kind: 'excerpt', path: subject, code })
    else if (/^\S*\.\w+$/.test(title)) steps.push({ kind: language === 'diff' ? 'edit' : 'write', path: title, code })
    else throw new Error(`the block "${language} ${title}" is not a file, a command or its output:\n${code}`)
  }
  return steps
}

/**
 * Applies a diff whose hunks are separated by `@@` and have no line numbers.
 *
 * @throws Error unless each hunk fits in exactly one place, because a reader would not know where it belongs
 */
export function applyDiff(text: string, diff: string): string {
  return diff.split(/^@@.*\n/m).reduce((current, hunk) => {
    const lines = hunk.split('\n').slice(0, -1)
    const without = (sign: string) => lines.flatMap((line) => (line.startsWith(sign) ? [] : `${line.slice(1)}\n`)).join('')
    const parts = `\n${current}`.split(`\n${without('+')}`)
    if (parts.length !== 2) throw new Error(`this hunk fits in ${parts.length - 1} places:\n${hunk}`)
    return parts.join(`\n${without('-')}`).slice(1)
  }, text)
}

/**
 * Finds the lines that a page shows, in order, among those that a program has printed. `…` stands for any text, and spacing is ignored.
 *
 * @returns the printed text after the last of them, or the first line that is missing
 */
export function findOutput(printed: string, shown: string): { rest: string } | { missing: string } {
  const compact = (line: string) => line.trim().replace(/\s+/g, ' ')
  let lines = printed.split('\n')
  for (const line of shown.split('\n').map(compact)) {
    if (line === '' || line === '…') continue
    const pattern = new RegExp(`^${line.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&').replace(/ ?… ?/g, '.*')}$`)
    const index = lines.findIndex((each) => pattern.test(compact(each)))
    if (index < 0) return { missing: line }
    lines = lines.slice(index + 1)
  }
  return { rest: lines.join('\n') }
}
