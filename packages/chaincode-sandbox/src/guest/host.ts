// The files in this folder run inside QuickJS, next to the chaincode, which can tamper with them. The host therefore
// trusts nothing that they send.

declare const hostFunction: (service: string, ...args: readonly unknown[]) => unknown

/** Calls a service of the host. Arguments and results are copied. */
export const host = hostFunction as <T = void>(service: string, ...args: readonly unknown[]) => T
