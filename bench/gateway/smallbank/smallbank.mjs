// The updates of SmallBank (Alomari et al., ICDE 2008, with H-Store's SendPayment), and a counter. Balances start at 0 and may be negative,
// so no account has to be created and no transaction is refused.
export default async function smallbank(stub) {
  const [name, a, b] = stub.getStringArgs()
  const read = async (key) => Number(String(await stub.getState(key)))
  const write = (key, value) => stub.putState(key, Buffer.from(String(value)))
  const add = async (key, amount) => write(key, (await read(key)) + amount)
  switch (name) {
    case 'increment':
      return add(`counter${a}`, 1)
    case 'depositChecking':
      return add(`checking${a}`, 5)
    case 'transactSavings':
      return add(`savings${a}`, 5)
    case 'sendPayment':
      await add(`checking${a}`, -5)
      return add(`checking${b}`, 5)
    case 'writeCheck': {
      const [savings, checking] = [await read(`savings${a}`), await read(`checking${a}`)]
      return write(`checking${a}`, checking - (savings + checking < 5 ? 6 : 5))
    }
    case 'amalgamate': {
      const total = (await read(`savings${a}`)) + (await read(`checking${a}`))
      await write(`savings${a}`, 0)
      await write(`checking${a}`, 0)
      return add(`checking${b}`, total)
    }
  }
  throw new Error(`unknown function ${name}`)
}
