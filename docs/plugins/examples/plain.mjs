// A plugin as a plain object. In CommonJS, assign the same object to `module.exports`.
export default {
  name: 'plain-state',
  provides: 'stateDb',
  api: 1,
  capabilities: { durable: false, snapshot: true, richQuery: false },
  create: () => ({
    open: async () => {
      throw new Error('not implemented')
    },
    close: async () => {},
  }),
}
