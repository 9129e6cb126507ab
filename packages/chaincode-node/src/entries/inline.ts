// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/chaincode-node/inline`: the runtime that runs chaincode on the peer's own thread.

export { inlineRuntime, inlineRuntime as default } from '../runtimes/inline/inline-runtime.ts'
