"""The specimen chaincode in Python. `ledger(METHOD, ...)` calls a method of LedgerAccess."""

import json
import os
import threading

calls = 0


def text(value):
    return (value or b"").decode()


def drain(ledger, page, limit=None):
    """Reads a query to its end, or up to a limit."""
    found = []
    while True:
        found += [f"{each.get('key') or each['txId']}={text(each['value'])}" for each in page["results"]]
        cursor = page.get("cursor")
        if cursor is None:
            return found[:limit]
        if limit is not None and len(found) >= limit:
            ledger("queryClose", cursor)
            return found[:limit]
        page = ledger("queryNext", cursor)


def attempt(call, on_error):
    try:
        return call()
    except Exception as error:
        return on_error(error)


def set_policy(ledger, key, policy, *collection):
    ledger("putStateMetadata", key, "VALIDATION_PARAMETER", policy, *collection)
    return ledger("getStateMetadata", key, *collection)["VALIDATION_PARAMETER"]


def invoke(call, ledger):
    global calls
    if call["isInit"]:
        return f"init {call['txId']}"
    match [each.decode(errors="replace") for each in call["args"]]:
        case ["bytes", _]:
            return call["args"][1]
        case ["text"]:
            return "grüße"
        case ["nothing"]:
            return None
        case ["response"]:
            return (404, "no such letter", bytes([1, 2, 3]))
        case ["large", size]:
            return bytes([7]) * int(size)
        case ["longMessage", size]:
            return (400, "x" * int(size), b"")
        case ["count"]:
            calls += 1
            return str(calls)
        case ["facts", *_]:
            return json.dumps({
                "txId": call["txId"],
                "channel": call["channelId"],
                "args": [list(each) for each in call["args"]],
                "creator": [call["creator"]["mspid"], list(call["creator"]["idBytes"])],
                "transient": [[name, list(value)] for name, value in call["transient"].items()],
                "timestamp": [call["timestamp"]["seconds"], call["timestamp"]["nanos"]],
            })
        case ["throws"]:
            raise ValueError("no letter without a bank")
        case ["hangs"]:
            ledger("getState", "started")
            threading.Event().wait()
        case ["loops"]:
            ledger("getState", "started")
            while True:
                pass
        case ["exits"]:
            ledger("getState", "started")
            os._exit(3)
        case ["get" | "passOn", key]:
            return ledger("getState", key)
        case ["many", *keys]:
            return json.dumps([text(each) for each in ledger("getStates", keys)])
        case ["put", key, value]:
            return ledger("putState", key, value.encode())
        case ["tryPut"]:
            return attempt(lambda: ledger("putState", "key", b"value"), lambda _: "caught")
        case ["del", key]:
            return ledger("deleteState", key)
        case ["policy", key, policy]:
            return set_policy(ledger, key, policy.encode())
        case ["hash", collection, key]:
            return ledger("getPrivateDataHash", collection, key)
        case ["privateKeys", collection]:
            ledger("putState", "new", ledger("getState", "a1", collection), collection)
            ledger("deleteState", "a2", collection)
            ledger("purgePrivateData", collection, "b1")
            return set_policy(ledger, "b2", b"A", collection)
        case ["privateRange", collection, start, end]:
            return json.dumps(drain(ledger, ledger("getStateByRange", start, end, None, collection)))
        case ["privateQuery", collection, query]:
            ledger("getQueryResult", query, None, collection)
        case ["privateRefused", collection]:
            return attempt(lambda: ledger("putState", "k", b"1", collection), lambda error: f"caught: {error}")
        case ["call", name, channel, *args]:
            response = ledger("invokeChaincode", name, [each.encode() for each in args], channel)
            return json.dumps([response["status"], response["message"], text(response["payload"])])
        case ["event", name]:
            return ledger("setEvent", name, bytes([1, 2]))
        case ["refused", key]:
            return attempt(lambda: ledger("getState", key), lambda error: json.dumps([error.code, str(error), True]))
        case ["range", start, end]:
            return json.dumps(drain(ledger, ledger("getStateByRange", start, end)))
        case ["rangeStart", start, end, limit]:
            return json.dumps(drain(ledger, ledger("getStateByRange", start, end), int(limit)))
        case ["page", start, end, size, bookmark]:
            page = ledger("getStateByRange", start, end, {"size": int(size), "bookmark": bookmark})
            return json.dumps([drain(ledger, page), page["metadata"]])
        case ["query", query]:
            return json.dumps(drain(ledger, ledger("getQueryResult", query)))
        case ["history", key]:
            return json.dumps(drain(ledger, ledger("getHistoryForKey", key)))
        case ["twoRanges"]:
            pages = [ledger("getStateByRange", "a", "c"), ledger("getStateByRange", "c", "")]
            return json.dumps([each.split("=")[0] for pair in zip(*[drain(ledger, page, 2) for page in pages]) for each in pair])
        case ["interleaved", key]:
            ledger("putState", f"{key} 1", call["txId"].encode())
            ledger("getState", "gate")
            value = text(ledger("getState", key))
            ledger("putState", f"{key} 2", call["txId"].encode())
            return f"{call['txId']} {value}"
        case ["record", key, value]:
            ledger("getState", key)
            return ledger("putState", key, value.encode()) if value else ledger("deleteState", key)
        case ["records"]:
            page, found = ledger("getStateByRange", "", ""), []
            while True:
                found += [[each["key"], text(each["value"])] for each in page["results"]]
                if page.get("cursor") is None:
                    return json.dumps(found)
                page = ledger("queryNext", page["cursor"])
        case ["peer"]:
            return call["mspId"]
        case [name, *_]:
            raise ValueError(f"unknown function {name}")
