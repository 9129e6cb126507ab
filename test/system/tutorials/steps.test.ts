import { expect, it } from 'vitest'
import { applyDiff, findOutput, stepsOf } from './steps.ts'

const page = (...headers: string[]) => headers.map((header) => `\`\`\`${header}\nx\n\`\`\`\n`).join('\n')

it('gives an output to the command before it', () => {
  expect(stepsOf(page('ts a.ts', 'sh', 'text error', 'mermaid', 'sh terminal 2', 'text output'))).toMatchObject([
    { kind: 'write', path: 'a.ts' },
    { kind: 'run', output: 'x\n', fails: true },
    { kind: 'start', terminal: 'terminal 2' },
    { kind: 'watch', terminal: 'terminal 2' },
  ])
})

it.each([['ts'], ['text output'], ['sh', 'text output', 'text output']])(
  'refuses a block that nothing checks (%#)',
  (...headers) => {
    expect(() => stepsOf(page(...headers))).toThrow('is not a file, a command or its output')
  },
)

it('applies each hunk in its only place', () => {
  expect(applyDiff('a\nb\nab\n', '-a\n+$&\n@@\n b\n+c\n')).toBe('$&\nb\nc\nab\n')
  expect(() => applyDiff('a\nb\na\n', '-a\n')).toThrow('fits in 2 places')
  expect(() => applyDiff('ab\n', '-b\n')).toThrow('fits in 0 places')
})

it('finds whole lines, and only in order', () => {
  const printed = 'pass  10\nok (3 ms)\nend\n'
  expect(findOutput(printed, 'pass 10\nok (…)\n')).toEqual({ rest: 'end\n' })
  expect(findOutput(printed, 'pass 1\n')).toEqual({ missing: 'pass 1' })
  expect(findOutput(printed, 'end\npass 10\n')).toEqual({ missing: 'pass 10' })
})
