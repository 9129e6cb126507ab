// Preloaded into each node of the soak test. It answers every IPC message with the size of the live heap and buffers, in bytes.
process.on('message', () => {
  // V8 frees buffers in the background, and finishes that before it starts the next collection.
  gc!()
  gc!()
  const { heapUsed, external } = process.memoryUsage()
  process.send!(heapUsed + external)
})
