/** The rejection of a call by a system chaincode. As in Fabric, its message becomes that of the response. */
export class LifecycleRefusal extends Error {
  /** The status of the response. */
  readonly status: number

  constructor(message: string, status = 500) {
    super(message)
    this.status = status
  }
}
