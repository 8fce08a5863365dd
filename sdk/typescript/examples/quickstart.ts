import { byId, connect, ErasureReason, Profile, readContext, text, textOf, visitor } from "@eunoe/client";

const client = await connect({ ...(await readContext()), tenant: "demo" });
const [author, purpose] = [visitor("visitor/1"), "support"];

const settings = { profile: Profile.SUPPORT, participants: [author], purposes: [purpose] };
const { id } = await client.chat.create(settings);
await client.chat.append({ conversationId: id, author, purpose, parts: [text("Guten Tag!")] });

for await (const message of client.chat.messages({ conversation: byId(id), purpose })) {
  console.log(`${message.seq}: ${textOf(message)}`);
}

// After this call, no node returns any of the visitor's data. The keys are destroyed at the next re-key.
const { erasure } = await client.erasures.request({
  target: { case: "subject", value: author.subject },
  reason: ErasureReason.SUBJECT_REQUEST,
});
console.log(`erasure ${erasure.id}`);
client.close();
