const NAME_PLUGIN = "name the network's identity plugin with --identity PLUGIN or --identity network.yaml"
const UNKNOWN_CAPABILITY =
  "the channel needs a newer release, or an identity plugin that this command lacks; name it under `identity` in network.yaml, or with --identity if the command reads a ledger's files"

/** CLI-specific advice by error code. Other errors get the advice for their duty. */
const BY_CODE: Readonly<Record<string, string>> = {
  COMMAND_NO_CHAINCODE: 'specify the folder of a Node.js, Go or Java chaincode project, such as `heddle dev path/to/chaincode`',
  COMMAND_PORT_TAKEN: 'stop the other program or change the addresses; `heddle dev --any-ports` picks free ports',
  CA_UNKNOWN_CERTIFICATE:
    'for a member of another organization, pass --organization. If the CA was restored from an older backup, pass the certificate itself: `heddle ca revoke bob.pem`',
  SERVICE_LISTEN_FAILED: 'stop the other program, or change the address in the configuration',
  COMMAND_NO_SERVICE: "add addresses under 'services' in network.yaml and start the network with `heddle up`",
  COMMAND_NO_IDENTITY: 'enroll the user with `heddle ca enroll` or choose another with --as; `heddle ca list` lists the users',
  COMMAND_UNREACHABLE: 'start the network with `heddle up` or `heddle dev`, or the node with `heddle node start`, then retry',
  COMMAND_SIGNATURES_MISSING: 'add --output FILE, and pass the file to the next organization, which continues with --file FILE',
  COMMAND_FILE_EXISTS: 'use --force to overwrite it',
  CONFIG_FILE_UNREADABLE:
    'create one with `heddle init`, specify another file with -c FILE, or start `heddle dev` in this folder',
  CONFIG_INVALID: '`heddle config check FILE` lists all problems; `heddle config schema` provides a schema for editors',
  CONFIG_DIFFERS_FROM_LEDGER:
    'the ledger takes precedence: change the channel with `heddle channel update`, its consensus with `heddle channel migrate`, a chaincode with the next sequence, or revert the file',
  INSTALL_MIXED_VERSIONS: '`npm ls @heddle/api @heddle/core @heddle/sdk` shows what asks for each version',
  NETWORK_MIGRATION_NOT_CONFIRMED: 'add --allow-weaker if this is intended',
  NETWORK_MIGRATION_REFUSED: 'remove the cause, then run `heddle channel migrate` again',
  NETWORK_NOT_PREPARED: 'run `heddle node prepare` once on the machine with the CAs, and copy the folders that it lists',
  DISK_LOCKED: 'another process uses this folder: stop it first, or use its services',
  VERIFY_IDENTITY_PLUGIN_MISSING: `${NAME_PLUGIN}; if that is the one in use, the ledger is forged`,
  CHANNEL_UNKNOWN_CAPABILITY: UNKNOWN_CAPABILITY,
  VALIDATION_CAPABILITY_UNKNOWN: UNKNOWN_CAPABILITY,
  NODE_RESTORE_INCOMPLETE: 'run `heddle restore` again',
  PEER_LEDGER_STATE_AHEAD:
    'if the peer was restored and its state is in a server, run `heddle node rebuild`; otherwise blocks were lost, so run `heddle restore`',
  PLUGIN_NOT_FOUND: "`heddle add --help` lists Heddle's own packages",
  LEDGER_DIFFERS: "move the node's data aside and run `heddle restore`, or let the peer fetch the chain again",
}

const BY_DUTY: Readonly<Record<string, string>> = {
  retry: 'the command had no effect: retry it',
  'ask-status': 'the outcome is unknown: look for the transaction with `heddle blocks` before sending another',
  'fix-config': 'fix the configuration; `heddle config check FILE` shows it with its defaults',
  'fix-chaincode': 'fix the chaincode',
  'tell-operator': 'the operator of the network must investigate this',
}

/** Advice for a refused call. The command prints the peer's own words, which are Fabric's or those of a typed contract. */
const BY_REFUSAL: readonly (readonly [text: RegExp, advice: string])[] = [
  [/try again: chaincode \S+ not found/, 'no chaincode of that name is deployed on the channel: check the name, or deploy it'],
  [/, \[UnknownFunction\]/, 'the contract has no function of that name: call one of those listed'],
  [/, \[InvalidArguments\]/, `pass one argument that matches the function's schema, as JSON in single quotes: '{"id":"a1"}'`],
  [/, \[InvalidTransient\]/, 'pass each value that "path" names with --transient'],
  [/, \[InvalidRecord\]/, 'a stored record does not match its schema: if the schema has changed, add an upgrade to the table'],
  [/evaluate the function instead/, 'use `heddle query`, or `heddle bench --query`'],
  [/access permission on privatedata/, "the caller's organization is not a member of that collection: call as a member"],
]

/** Matches Fabric's message for a missing approval, which does not suggest a fix. */
const NOT_APPROVED = /definition for '([^']+)' at sequence \d+ on channel '([^']+)' has not yet been approved by this org/

/**
 * Returns the advice to print below an error, or undefined if the message is sufficient. For operator errors this is
 * the catalog's explanation, because the user of the CLI is usually the operator.
 */
export function hintOf({ code, duty, message, meaning, data }: HintInput): string | undefined {
  // OpenSSL's text, which gRPC passes on without a code.
  if (code === 'COMMAND_UNREACHABLE' && message?.includes('certificate has expired'))
    return "renew the node's TLS certificate with `heddle node prepare` at its organization, and restart the node"
  if (message?.includes('EADDRNOTAVAIL'))
    return "this machine does not have that address; behind NAT or a load balancer, write { address: HOST:PORT, listen: '0.0.0.0:PORT' }"
  if (message?.includes('GetChannelStatus not found')) return "this peer is Fabric's, which reports no status"
  if (code === 'CONFIG_DIFFERS_FROM_LEDGER') {
    const aboutMember = memberDiffers(data)
    if (aboutMember !== undefined) return aboutMember
  }
  const difference = code === 'LEDGER_DIFFERS' ? (data?.firstDifference as Record<string, unknown> | null | undefined) : undefined
  if (difference?.what === 'state')
    return 'keep a copy of the folder, then stop the peer and run `heddle node rebuild --node PEER`'
  if (difference?.what === 'flags' && difference.block === 0 && String(difference.got).startsWith('none'))
    return "this is expected of an orderer's blocks, so change nothing; verify a peer's ledger, and compare orderers with `heddle status`"
  // A plugin may change only whom peers accept, or only the signatures of clients.
  if (difference?.what === 'flags' && difference.got === 'VALID' && difference.expected === 'BAD_CREATOR_SIGNATURE')
    return `unless the network uses x509, ${NAME_PLUGIN}; otherwise ${BY_CODE[code]}`
  // A node that sends a status of 500 or above is running.
  if (code === 'COMMAND_UNREACHABLE' && Number(data?.status) >= 500)
    return "retry; if it fails again, see `heddle status` and the node's log"
  const advice = BY_CODE[code] ?? (duty === 'tell-operator' ? (meaning ?? BY_DUTY[duty]) : BY_DUTY[duty])
  const hint = advice ?? approvalMissing(data?.details) ?? BY_REFUSAL.find(([text]) => text.test(message ?? ''))?.[1]
  const hasWaited = code === 'COMMAND_OUTCOME_UNKNOWN' || (hint === undefined && data?.reason === 'ENDORSE_UNAVAILABLE')
  if (!hasWaited || typeof data?.transactionId !== 'string') return hint
  return `${hint === undefined ? '' : `${hint}; `}\`heddle tx trace ${data.transactionId}\` shows its steps on each node`
}

/**
 * If the file and the channel differ in exactly one member, the user is probably in the middle of adding or removing an
 * organization.
 */
function memberDiffers(data: HintInput['data']): string | undefined {
  const differences = data?.differences as readonly { readonly path?: string; readonly ledger?: string }[] | undefined
  const [{ path = '', ledger } = {}, ...others] = differences ?? []
  const name = /^\/Channel\/Application\/([^/]+)$/.exec(path)?.[1]
  if (name === undefined || others.length > 0) return undefined
  const members = `under channels.${data?.channel}.organizations`
  return ledger === '(none)'
    ? `do not list ${name} ${members} until it has joined: start the network, then run \`heddle channel update --add ${name}\``
    : `${name} is a member of the channel: list it ${members}`
}

function approvalMissing(details: unknown): string | undefined {
  if (!Array.isArray(details)) return undefined
  for (const { mspId, message } of details as readonly { readonly mspId?: string; readonly message?: string }[]) {
    const [, chaincode, channel] = NOT_APPROVED.exec(message ?? '') ?? []
    if (chaincode !== undefined)
      return `an administrator of ${mspId} must approve it: \`heddle chaincode approve ${chaincode} --channel ${channel} --organization NAME\``
  }
  return undefined
}

export interface HintInput {
  readonly code: string
  readonly duty: string
  readonly message?: string
  readonly meaning?: string | undefined
  readonly data?: Readonly<Record<string, unknown>>
}
