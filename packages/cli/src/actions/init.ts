import { mkdir, rename, rm, stat, writeFile } from 'node:fs/promises'
import { basename, join, relative, resolve, sep } from 'node:path'
import process from 'node:process'
import { CommandError } from '../errors.ts'
import { type NetworkAnswers, networkText } from '../init/network-text.ts'
import { type Question, questions } from '../init/questions.ts'
import { writeStarter } from '../init/starter.ts'
import { loadNetwork } from '../network/load-network.ts'
import type { Output } from '../output.ts'

export interface InitOptions {
  readonly name?: string
  readonly orgs?: string
  readonly orderers?: string
  readonly ordering?: string
  readonly dissemination?: string
  readonly channel?: string
  readonly chaincode?: string
  readonly port?: string
  readonly processes?: true
  readonly starter?: true
  readonly yes?: true
  readonly force?: true
  readonly json?: true
}

/**
 * Writes network.yaml, or a starter project.
 *
 * @throws CommandError COMMAND_FILE_EXISTS, COMMAND_BAD_ARGUMENT
 */
export async function init(given: string, options: InitOptions, output: Output): Promise<void> {
  if (options.starter === true) return writeStarter(given, options.json === true, output)
  const folder = resolve(given)
  const path = join(folder, 'network.yaml')
  if (options.force !== true && (await exists(path)))
    throw new CommandError('COMMAND_FILE_EXISTS', `${path} already exists`, { path })
  const answers = await withModuleFrom(folder, await answersOf(basename(folder), options, output))
  await mkdir(folder, { recursive: true })
  // The file is validated before it is put in place, so that `config check` always accepts it.
  const temporary = join(folder, `.network.${process.pid}.yaml`)
  try {
    await writeFile(temporary, networkText(answers))
    await loadNetwork(temporary)
    await rename(temporary, path)
  } finally {
    await rm(temporary, { force: true })
  }
  if (options.json === true) return output.json({ event: 'written', path, ...answers })
  const at = given === '.' ? '' : `cd ${given} && `
  const next = answers.processes
    ? `${at}heddle node prepare, then heddle node start --node NAME for each node${answers.chaincode === undefined ? '' : ', then heddle chaincode deploy'}; or all in one: heddle up`
    : `${at}heddle up`
  output.print(`wrote ${path}\ncheck  ${at}heddle config check\nstart  ${next}\n`)
}

/** Module paths are resolved from the file's folder, so a path relative to the working directory is converted. */
async function withModuleFrom(folder: string, answers: NetworkAnswers): Promise<NetworkAnswers> {
  const { chaincode } = answers
  if (chaincode === undefined || !chaincode.module.startsWith('.')) return answers
  const typed = resolve(chaincode.module)
  if ((await exists(resolve(folder, chaincode.module))) || !(await exists(typed))) return answers
  const path = relative(folder, typed).split(sep).join('/')
  return { ...answers, chaincode: { ...chaincode, module: path.startsWith('.') ? path : `./${path}` } }
}

/** Takes each answer from the options, else from a prompt, else from the default. */
async function answersOf(folder: string, options: InitOptions, output: Output): Promise<NetworkAnswers> {
  const asks = options.yes !== true && process.stdin.isTTY === true && process.stderr.isTTY === true && options.json !== true
  const answers: Partial<NetworkAnswers> = {}
  const ask = asks ? await prompter() : undefined
  try {
    for (const question of questions(folder)) {
      const input = options[question.option]
      if (typeof input === 'string') Object.assign(answers, answered(question, input, answers, `--${question.option} ${input}: `))
      else if (ask === undefined || question.asked === false) Object.assign(answers, answered(question, undefined, answers, ''))
      else
        for (;;) {
          try {
            const fallback = question.default(answers)
            const line = await ask(`${question.text}${fallback === '' ? '' : ` (${fallback})`}: `)
            Object.assign(answers, answered(question, line.trim() === '' ? undefined : line.trim(), answers, ''))
            break
          } catch (error) {
            if (!(error instanceof CommandError) || error.code !== 'COMMAND_BAD_ARGUMENT') throw error
            output.log(error.message)
          }
        }
    }
  } finally {
    ask?.close()
  }
  return { ...(answers as NetworkAnswers), processes: options.processes === true }
}

function answered(
  question: Question,
  input: string | undefined,
  answers: Partial<NetworkAnswers>,
  prefix: string,
): Partial<NetworkAnswers> {
  const text = input ?? question.default(answers)
  const problem = question.validate(text, answers)
  if (problem === undefined) return question.read(text)
  throw new CommandError('COMMAND_BAD_ARGUMENT', `${prefix}${problem}`, { option: question.option })
}

async function prompter(): Promise<((text: string) => Promise<string>) & { close(): void }> {
  const { createInterface } = await import('node:readline/promises')
  const lines = createInterface({ input: process.stdin, output: process.stderr })
  const gone = new Promise<never>((_, reject) => {
    lines.on('SIGINT', () => process.kill(process.pid, 'SIGINT'))
    lines.on('close', () =>
      reject(new CommandError('COMMAND_NOT_CONFIRMED', 'the questions were not answered: nothing was written')),
    )
  })
  gone.catch(() => {})
  return Object.assign((text: string) => Promise.race([lines.question(text), gone]), { close: () => lines.close() })
}

function exists(path: string): Promise<boolean> {
  return stat(path).then(
    () => true,
    () => false,
  )
}
