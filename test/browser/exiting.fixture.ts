// A chaincode that never answers, because each call ends its thread.
export default { init() {}, invoke: () => process.exit(1) }
