import { readFile } from 'node:fs/promises'

/** A shell command, or the instruction to stop the process that runs a node. */
type Action = { readonly command: string } | { readonly stop: string }

/** A file that the guide shows, or what some organizations each do in their own folders. */
export type Step =
  | { readonly path: string; readonly content: string }
  | { readonly organizations: readonly string[]; readonly actions: Action[] }

/**
 * Returns the steps of a guide by heading, for the sections that have any. A code block is either a file, with its path after the
 * language, or shell commands under comments such as `# At Buyer and Seller`.
 *
 * @param rewrite is applied to each code block
 */
export async function readGuide(file: URL, rewrite: (code: string) => string): Promise<Map<string, readonly Step[]>> {
  const sections = new Map<string, readonly Step[]>()
  let heading = ''
  for (const [, title, language, path, code] of (await readFile(file, 'utf8')).matchAll(
    /^##+ ([^\n]+)|^```(\w+) ?([^\n]*)\n(.*?)^```$/gms,
  )) {
    heading = title ?? heading
    if (code === undefined) continue
    if (language !== 'sh' && path === '') throw new Error(`a ${language} block under '${heading}' has no file name`)
    const steps = language === 'sh' ? shellSteps(rewrite(code)) : [{ path: path!, content: rewrite(code) }]
    sections.set(heading, [...(sections.get(heading) ?? []), ...steps])
  }
  return sections
}

function shellSteps(code: string): Step[] {
  const steps: Extract<Step, { actions: unknown }>[] = []
  for (const line of code.trim().split('\n')) {
    const at = /^# At (.+)/.exec(line)?.[1]
    const stop = /^# Stop (\S+)/.exec(line)?.[1]
    if (at !== undefined) steps.push({ organizations: at.toLowerCase().split(/, | and /), actions: [] })
    else if (steps.length === 0) throw new Error(`no '# At' comment precedes: ${line}`)
    else steps.at(-1)!.actions.push(stop === undefined ? { command: line } : { stop })
  }
  return steps
}
