import eunoe

with eunoe.Client(eunoe.Context.load(tenant="acme")) as client:
    visitor = eunoe.visitor("visitor/python")
    chat = client.create_conversation(visitor, purposes=["support"])
    client.append(chat.id, visitor, "Guten Tag!", purpose="support")
    for message in client.messages(chat.id, purpose="support"):
        print(message.seq, eunoe.text_of(message))

    with client.tail(chat.id, purpose="support") as tail:
        client.append(chat.id, eunoe.agent("agent/7"), "How can I help?", purpose="support")
        print("live:", eunoe.text_of(next(tail).message))

    erasure = client.erase_subject(visitor.subject, urgent=True).erasure
    client.wait_for_erasure(erasure.id, timeout=120)
    with open("python-receipt.json", "wb") as file:
        file.write(client.receipt(erasure.id).receipt.encode())
    print("erased, see python-receipt.json")
