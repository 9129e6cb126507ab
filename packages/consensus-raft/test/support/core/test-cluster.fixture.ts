import type { MemberId, Message } from '../../../src/core/types.ts'
import type { TestNode } from './test-node.fixture.ts'

/** Several cores whose messages arrive immediately and in order, except those that a test drops. */
export class TestCluster {
  private readonly members = new Map<MemberId, TestNode>()
  drop: (message: Message) => boolean = () => false

  constructor(...members: TestNode[]) {
    for (const member of members) this.members.set(member.core.id, member)
  }

  member(id: MemberId): TestNode {
    return this.members.get(id)!
  }

  /** Delivers messages until none is in flight. */
  settle(): void {
    for (let rounds = 0; rounds < 10_000; rounds++) {
      let moved = false
      for (const member of this.members.values()) {
        member.pump()
        for (const message of member.sent()) {
          moved = true
          if (this.drop(message)) continue
          const receiver = this.members.get(message.to)
          receiver?.core.receive(message, receiver.now)
        }
      }
      if (!moved) return
    }
    throw new Error('the group did not settle')
  }

  /** Advances time for all members and delivers the resulting messages. */
  elapse(by: number): void {
    for (const member of this.members.values()) {
      member.now += by
      member.core.tick(member.now)
    }
    this.settle()
  }
}
