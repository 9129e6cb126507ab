/** Ends the message of a refusal in a confined process. */
export const TO_UNCONFINE = "A module that you trust with the peer's keys can run unconfined, with 'runtime: worker'"
