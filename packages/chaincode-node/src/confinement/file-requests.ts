// What a confined process asks of the peer, on file descriptor 4. It waits for each reply.

/** Asks for the URL of a module. `parent` is the URL of the importer. */
export type ResolveRequest = readonly [kind: 'import' | 'require', specifier: string, parent: string]

export type FileRequest = ResolveRequest | readonly [kind: 'module' | 'read' | 'stat' | 'list' | 'realpath', path: string]

export type FileReply =
  | { readonly value: unknown; readonly error?: undefined }
  | { readonly error: { readonly code: string | undefined; readonly message: string } }

/** The reply to `import` and `require`. */
export interface Resolution {
  readonly url: string
  /** Undefined if the process has had it, or may not have it. */
  readonly file: ModuleFile | undefined
}

/** The reply to `module`. */
export interface ModuleFile {
  readonly source: Uint8Array
  /** The `type` in the nearest package.json. */
  readonly type: unknown
}

/** The reply to `stat`, and an element of the reply to `list`. */
export interface FileEntry {
  readonly name: string
  readonly isFolder: boolean
  readonly size: number
}
