"""`ListMessagesRequest.seqs`."""

import pytest

from eunoe import content, errors, types


def test_pages_have_only_the_listed_messages(client, chat):
    author = content.visitor("visitor/1")
    client.append_atomically(content.message(chat, author, f"{seq}", purpose="support") for seq in range(1, 10))

    def pages(**fields):
        name = types.ConversationName(id=chat)
        request = types.ListMessagesRequest(conversation=name, purpose="support", page_size=2, **fields)
        return [
            [content.text_of(it) for it in page.messages] for page in client.services.chat.list_messages_pages(request)
        ]

    assert pages(seqs=[1, 4, 5, 7, 99]) == [["1", "4"], ["5", "7"]]
    assert pages(seqs=[1, 4, 9], from_seq=5) == [["9"]]
    assert pages(seqs=[99]) == [[]]
    for wrong in ([0], [2, 1], [1, 1], range(1, 1_002)):
        with pytest.raises(errors.InvalidArgumentError, match="seqs"):
            pages(seqs=wrong)
    with pytest.raises(errors.InvalidArgumentError, match="seqs"):
        pages(seqs=[1], order=types.Order.ORDER_BACKWARD)
