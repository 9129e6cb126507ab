import { expect, it } from 'vitest'
import { QueueFullError, SecretHasher } from './secret.ts'

it('lets registrars and other addresses in, and not last, while one address has filled the queue with guesses', async () => {
  const hasher = new SecretHasher({ concurrent: 1, waiting: 5 })
  const cheap = { n: 2, r: 1, p: 1, salt: '', hash: '' }
  const finished: string[] = []
  const check = (address: string) =>
    hasher.matches('guess', cheap, { mspId: address, id: 'ann' }).then(() => finished.push(address))
  const guesses = Array.from({ length: 6 }, () => check('guesser'))
  const refused = expect(check('guesser')).rejects.toBeInstanceOf(QueueFullError)
  await Promise.all([...guesses, refused, check('other'), hasher.hash('secret').then(() => finished.push('registrar'))])
  expect(finished.slice(0, 4)).toEqual(['guesser', 'guesser', 'other', 'registrar'])
})
