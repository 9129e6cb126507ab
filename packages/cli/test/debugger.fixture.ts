import { SourceMap } from 'node:module'

interface Script {
  readonly scriptId: string
  readonly url: string
  readonly sourceMapURL?: string
}

interface Paused {
  readonly callFrames: readonly {
    readonly location: { readonly scriptId: string; readonly lineNumber: number; readonly columnNumber: number }
    readonly callFrameId: string
  }[]
}

/** A debugger client that, like an editor, resolves sources through source maps. */
export class Debugger {
  private readonly socket: WebSocket
  private readonly answers = new Map<number, (answer: { result?: unknown; error?: { message: string } }) => void>()
  private readonly scripts: Script[] = []
  private readonly stops: Paused[] = []
  private waiting: ((paused: Paused) => void) | undefined
  private count = 0

  private constructor(socket: WebSocket) {
    this.socket = socket
    socket.onmessage = ({ data }) => {
      const { id, method, params, ...answer } = JSON.parse(String(data))
      if (id !== undefined) this.answers.get(id)?.(answer)
      else if (method === 'Debugger.scriptParsed') this.scripts.push(params as Script)
      else if (method === 'Debugger.paused') {
        const { waiting } = this
        this.waiting = undefined
        if (waiting === undefined) this.stops.push(params as Paused)
        else waiting(params as Paused)
      }
    }
  }

  static async attach(port: number): Promise<Debugger> {
    const targets = (await (await fetch(`http://127.0.0.1:${port}/json/list`)).json()) as { webSocketDebuggerUrl: string }[]
    const socket = new WebSocket(targets[0]!.webSocketDebuggerUrl)
    await new Promise<void>((resolve, reject) => {
      socket.onopen = () => resolve()
      socket.onerror = () => reject(new Error(`no debugger at ${port}`))
    })
    const attached = new Debugger(socket)
    await attached.send('Debugger.enable')
    return attached
  }

  /** Sets a breakpoint on the first source line that contains a text. */
  async breakAt(source: string, text: string): Promise<void> {
    for (const { scriptId, url, sourceMapURL } of this.scripts) {
      const [, encoded] = /^data:application\/json;base64,(.*)$/.exec(sourceMapURL ?? '') ?? []
      if (encoded === undefined) continue
      const payload = JSON.parse(Buffer.from(encoded, 'base64').toString())
      const index = (payload.sources as string[]).findIndex((each) => URL.parse(each, url)?.href === source)
      if (index < 0) continue
      const line = (payload.sourcesContent[index] as string).split('\n').findIndex((each) => each.includes(text))
      const map = new SourceMap(payload)
      const generated = (await this.send<{ scriptSource: string }>('Debugger.getScriptSource', { scriptId })).scriptSource.split(
        '\n',
      )
      for (const [lineNumber, code] of generated.entries())
        for (let columnNumber = 0; columnNumber < code.length; columnNumber++) {
          const found = map.findEntry(lineNumber, columnNumber)
          if (!('originalLine' in found) || found.originalLine !== line || found.generatedLine !== lineNumber) continue
          await this.send('Debugger.setBreakpoint', { location: { scriptId, lineNumber, columnNumber: found.generatedColumn } })
          return
        }
    }
    throw new Error(`nothing that runs was compiled from ${source}`)
  }

  paused(): Promise<Paused> {
    const stop = this.stops.shift()
    if (stop !== undefined) return Promise.resolve(stop)
    return new Promise((resolve) => {
      this.waiting = resolve
    })
  }

  async evaluate(paused: Paused, expression: string): Promise<unknown> {
    const { callFrameId } = paused.callFrames[0]!
    const { result } = await this.send<{ result: { value?: unknown } }>('Debugger.evaluateOnCallFrame', {
      callFrameId,
      expression,
    })
    return result.value
  }

  send<T = unknown>(method: string, params: object = {}): Promise<T> {
    const id = ++this.count
    return new Promise((resolve, reject) => {
      this.answers.set(id, ({ result, error }) => (error === undefined ? resolve(result as T) : reject(new Error(error.message))))
      this.socket.send(JSON.stringify({ id, method, params }))
    })
  }

  close(): void {
    this.socket.close()
  }
}
