/** Returns the folder of a channel's ledger, which contains `blocks`, `blocks-index`, `private`, `state` and `history`. */
export function ledgerFolder(channel: string): string {
  return `ledgers/${channel}`
}
