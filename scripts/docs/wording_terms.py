"""The terms that wording.py refuses, each with its replacement.

A pattern matches whole lower-case words, after identifiers have been split into words. A word that also has a
standard technical sense is listed only in the phrases where it does not have that sense.
"""

_OWNER = r"(?:own|its|their|whose|(?:node|holder|operator|leader|follower|voter|member|other)(?:'s|s'|s))"

TERMS = {
    r"he|his|him|himself": "it, they, or the actor's name",
    r"whoever|somebody|nobody|everybody|anybody": "the actor's name",
    r"says?|said|saying|tells?|told|telling": "reports, states, returns, attests or distinguishes",
    r"judg(?:e|es|ed|ing)": "check or approve",
    r"(?:un)?vouch(?:es|ed|ing)?": "record or verify",
    r"standings?|stands? in the way": "status or blocks",
    r"ladders?": "erasure states",
    r"legs?": "stage",
    r"dark": "lease-expired",
    r"silent": "unresponsive or undetected",
    r"beside": "concurrently with, next to or in addition to",
    r"at once": "immediately or concurrently",
    r"under ?way|on (?:its|their) way": "in progress or in flight",
    r"begins?|began|begun": "start",
    r"look(?:s|ed)? at": "check or read",
    r"anew": "again",
    r"for good|for ever": "permanently or indefinitely",
    r"mend(?:s|ed|ing)?": "fix or repair",
    r"amiss": "anomaly or violation",
    r"(?:sub)?folders?": "directory",
    r"on purpose": "deliberately",
    rf"{_OWNER} words?|words? of (?:a |the )?(?:node|holder|operator|other)s?": "attestation or claim",
    r"(?:former|new|next|earlier|later|other|wrong|first|second|two) (?:life|lives)"
    r"|(?:life|lives) of (?:the|its|a) (?:data|realm)": "incarnation",
    r"founding|founders?|founded": "bootstrap",
    r"lanes?": "channel or batcher",
    r"room": "capacity or space",
    r"doors?": "listener",
    r"patience": "timeout",
    r"unfit": "faulted",
    r"story|stories": "fixture or scenario",
    r"thief|thieves|strangers?": "attacker or unauthorised client",
    r"askers?": "requester",
    r"canvass(?:es|ed|ing)?": "quorum check",
    r"convict(?:s|ed|ing|ions?)?": "disprove",
    r"(?:comes?|came) to light": "leak",
    r"(?:comes?|came) to nothing|in vain|(?:breaks?|broke|broken) off": "fail or abort",
    r"namesakes?": "keys of the same name",
    r"formers": "nodes of the old cluster",
    r"surroundings": "environment",
}

# Standard uses of the terms, and names that other programs define. These are matched against the original text.
STANDARD = [
    r"-----BEGIN [A-Z ]+",
    r"\bBEGIN\b(?!_)",  # SQL and awk
    r"[A-Za-z0-9+/]{43,}",  # base64
    r"\.begin\(",
    r"--silent\b",
    r"\b[Ss]ilent(?: data)? corruption",
    r"\blong-standing",
    r"\bnobody:nogroup\b|\bUser=nobody\b",
]
