import process from 'node:process'

/** Threads inherit the flags of the process, but `--input-type` is valid only for string input and would make a thread fail. */
export function threadOptions(name: string): { name: string; execArgv?: string[] } {
  return { name, ...(process.execArgv.some((flag) => flag.startsWith('--input-type')) ? { execArgv: [] } : {}) }
}
