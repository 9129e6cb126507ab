/** The reason why a store could not be opened or used. Adapters convert it into their own errors. */
export type LevelFailureKind = 'locked' | 'corrupt' | 'format' | 'foreign' | 'closed' | 'failed'

export class LevelFailure extends Error {
  readonly kind: LevelFailureKind

  constructor(kind: LevelFailureKind, message: string, cause?: unknown) {
    super(message, { cause })
    this.name = 'LevelFailure'
    this.kind = kind
  }
}

const KINDS_BY_CODE: Readonly<Record<string, LevelFailureKind>> = {
  LEVEL_LOCKED: 'locked',
  LEVEL_DATABASE_NOT_OPEN: 'closed',
  LEVEL_CORRUPTION: 'corrupt',
  EIO: 'corrupt',
  // File systems report a failed checksum of their own with these two. Node has no name for them.
  'Unknown system error -74': 'corrupt',
  'Unknown system error -117': 'corrupt',
}

/** LevelDB gives only the text of a system error. It reports a read past the end of a table as an invalid argument. */
const UNREADABLE =
  /^(Corruption|NotFound): |^IO error: .*(: (Input\/output error|I\/O error|Bad message|Structure needs cleaning|No such file or directory)|\.(ldb|sst): Invalid argument)$/s

/** Classifies an error of classic-level or of the file system. A file that is unreadable is damaged, but a shortage or denied access is not. */
export function levelFailure(error: unknown): LevelFailure {
  if (error instanceof LevelFailure) return error
  const { code = '', message } = error as { code?: string; message: string }
  return new LevelFailure(KINDS_BY_CODE[code] ?? (UNREADABLE.test(message) ? 'corrupt' : 'failed'), message, error)
}
