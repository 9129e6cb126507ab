import type { Disk } from '@heddle/api/utilities'
import type { TestApi } from '../src/test-api.ts'

/** A broken subject may never respond, so a test fails after this time. */
const TIMEOUT_MS = 4000

/**
 * Returns a minimal test runner that registers tests and reports which of them fail.
 *
 * @param wanted Only tests whose titles match are run.
 * @param timeoutMs The time after which a test fails.
 */
export function collector(
  wanted: RegExp = /./,
  timeoutMs = TIMEOUT_MS,
): { readonly api: TestApi; failures(): Promise<string[]> } {
  const tests: [string, () => Promise<void> | void][] = []
  return {
    api: {
      describe: (_name, body) => body(),
      it: Object.assign(
        (name: string, body: () => Promise<void> | void) => {
          if (wanted.test(name)) tests.push([name, body])
        },
        { skip: () => {} },
      ),
    },
    async failures() {
      const failed: string[] = []
      for (const [name, body] of tests) {
        if (!(await passes(body, timeoutMs))) failed.push(name)
      }
      return failed
    },
  }
}

async function passes(body: (context: object) => Promise<void> | void, timeoutMs: number): Promise<boolean> {
  const { promise, resolve } = Promise.withResolvers<boolean>()
  const timer = setTimeout(() => resolve(false), timeoutMs)
  const done = async (): Promise<boolean> => {
    try {
      await body({ skip: () => {} })
      return true
    } catch {
      return false
    }
  }
  const passed = await Promise.race([done(), promise])
  clearTimeout(timer)
  return passed
}

/** Returns a proxy that overrides some members. The other members run on the original object. */
export function like<T extends object>(original: T, changes: Partial<T>): T {
  return new Proxy(original, {
    get(target, name) {
      if (Object.hasOwn(changes, name)) return changes[name as keyof T]
      const value = Reflect.get(target, name, target) as unknown
      return typeof value === 'function' ? value.bind(target) : value
    },
  })
}

/** Returns whether any file of a folder contains the bytes. */
export async function folderContains(disk: Disk, folder: string, bytes: Uint8Array): Promise<boolean> {
  const files = await Promise.all((await disk.list(folder)).map((name) => disk.open(`${folder}/${name}`)))
  const contents = await Promise.all(files.map((file) => file.read(0, file.size)))
  return contents.some((content) => Buffer.from(content).includes(Buffer.from(bytes)))
}
