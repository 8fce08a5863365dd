"""Compares masking with python-stdnum, on generated numbers in their usual groupings."""

import itertools
import random
import re
import string
from collections.abc import Iterator

from stdnum import iban, luhn, numdb

from cluster import running_cluster

POLICY = """
controller = {name = "Shop", contact = "privacy@shop.example"}
purpose = [{name = "support", description = "Answers", basis = "contract", categories = ["messages"], masking = true}]
"""
# Issuers' prefixes, and the sizes of the groups in which their numbers are printed.
CARDS = [
    (["4", "51", "55", "2221", "2720", "6011", "65", "3528", "62", "2200", "50", "6759"], [4, 4, 4, 4]),
    (["34", "37"], [4, 6, 5]),
    (["300", "36", "38"], [4, 6, 4]),
    (["4"], [4, 3, 3, 3]),
    (["4", "62", "6759"], [4, 4, 4, 4, 3]),
]
# The countries of the Single Euro Payments Area.
COUNTRIES = (
    "AD AT BE BG CH CY CZ DE DK EE ES FI FR GB GI GR HR HU IE IS IT LI LT LU LV MC MT NL NO PL PT RO SE SI SK SM VA"
)
ALPHABETS = {"n": string.digits, "a": string.ascii_uppercase, "c": string.digits + string.ascii_uppercase}


def numbers(source: random.Random) -> Iterator[tuple[str, bool]]:
    """Yields numbers as people write them, and whether each is valid. Every second one has a random check digit."""
    for attempt in range(16):
        for prefixes, sizes in CARDS:
            start = source.choice(prefixes)
            start += "".join(source.choices(string.digits, k=sum(sizes) - len(start) - 1))
            card = start + (luhn.calc_check_digit(start) if attempt % 2 else source.choice(string.digits))
            groups = [card[sum(sizes[:at]) :][:size] for at, size in enumerate(sizes)]
            yield from ((separator.join(groups), luhn.is_valid(card)) for separator in ("", " ", "-", "\u00a0"))
        for country in COUNTRIES.split():
            layout = re.findall(r"(\d+)!(\w)", numdb.get("iban").info(country)[0][1]["bban"])
            account = "".join("".join(source.choices(ALPHABETS[kind], k=int(size))) for size, kind in layout)
            check = iban.calc_check_digits(f"{country}00{account}") if attempt % 2 else f"{source.randint(2, 98):02}"
            number = country + check + account
            forms = (number, iban.format(number), iban.format(number).lower())
            # Nodes do not verify the national check digits that a few countries add.
            yield from ((form, iban.is_valid(number, check_country=False)) for form in forms)


def within_cards(number: str) -> set[int]:
    """Returns the positions in those consecutive groups of a number that have a card's length and check digit."""
    groups = list(re.finditer(r"\b\d+\b", number))
    spans = (range(first.start(), last.end()) for first, last in itertools.combinations(groups, 2))
    digits = ((span, re.sub(r"\W", "", number[span.start : span.stop])) for span in spans)
    return {at for span, it in digits if it.isdigit() and 13 <= len(it) <= 19 and luhn.is_valid(it) for at in span}


def test_exactly_the_valid_numbers_are_masked() -> None:
    cases = list(numbers(random.Random(1)))
    with running_cluster() as cluster:
        (cluster.root / "policy.toml").write_text(POLICY)
        cluster.run("policy", "apply", "policy.toml", "--tenant", "shop")
        cluster.run("conversation", "create", "--tenant", "shop", "--ref", "a", "--visitor", "anna")
        text = "\n".join(f"It is {number}, thanks." for number, _ in cases)
        [ack] = cluster.json("append", "--tenant", "shop", "--ref", "a", "--from", "visitor", "--text", text)
        [message] = cluster.json("read", "--tenant", "shop", "--ref", "a")
    inner = 0
    for (number, is_valid), line in zip(cases, message["text"].split("\n"), strict=True):
        stored = line.removeprefix("It is ").removesuffix(", thanks.")
        if is_valid:
            assert stored == re.sub(r"[A-Za-z0-9](?=(?:[^A-Za-z0-9]*[A-Za-z0-9]){4})", "*", number)
        elif stored != number:
            # Some of its groups are a valid card number, and the others may be its security code.
            changed = {at for at, (old, new) in enumerate(zip(number, stored, strict=True)) if old != new}
            assert changed <= within_cards(number), number
            inner += 1
    valid = sum(is_valid for _, is_valid in cases)
    assert ack["masked"] == valid + inner and valid > len(cases) // 3 and inner < (len(cases) - valid) // 10
