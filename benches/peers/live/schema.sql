-- The live chat in PostgreSQL.
CREATE EXTENSION pgcrypto;

CREATE TABLE subjects (
    id bigint PRIMARY KEY,
    reference text NOT NULL UNIQUE,
    key bytea NOT NULL
);

-- Agents have negative ids.
INSERT INTO subjects
SELECT -1 - number, 'agent/' || number, gen_random_bytes(32) FROM generate_series(0, :agents - 1) AS number;

-- The free space keeps the new version of a row on its page.
CREATE TABLE conversations (
    id bigint PRIMARY KEY,
    reference text NOT NULL UNIQUE,
    visitor bigint NOT NULL,
    last_seq bigint NOT NULL,
    agent bigint NOT NULL,
    unread integer NOT NULL DEFAULT 0,
    activity timestamptz NOT NULL DEFAULT now()
) WITH (fillfactor = 80);

CREATE INDEX inbox ON conversations (agent, activity);

CREATE TABLE messages (
    conversation bigint,
    seq bigint,
    author bigint NOT NULL,
    sent timestamptz NOT NULL DEFAULT now(),
    request_id text NOT NULL,
    iv bytea NOT NULL,
    body bytea NOT NULL,
    PRIMARY KEY (conversation, seq),
    UNIQUE (conversation, request_id)
);

CREATE FUNCTION create_conversation(number bigint) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO subjects VALUES (number, 'live/' || number, gen_random_bytes(32));
    INSERT INTO conversations VALUES (number, 'chat-' || number, number, 0, number % :agents);
END $$;

-- A repeated request id fails the statement, which also takes back the counter. The agent writes the even numbers.
CREATE FUNCTION store_message(chat bigint, request text, content text) RETURNS conversations LANGUAGE plpgsql AS $$
DECLARE
    fresh_iv bytea := gen_random_bytes(16);
    changed conversations;
BEGIN
    UPDATE conversations
    SET last_seq = last_seq + 1, activity = now(), unread = CASE WHEN last_seq % 2 = 1 THEN 0 ELSE unread + 1 END
    WHERE id = chat RETURNING * INTO STRICT changed;
    INSERT INTO messages (conversation, seq, author, request_id, iv, body)
    SELECT chat, changed.last_seq, CASE WHEN changed.unread = 0 THEN -1 - changed.agent ELSE changed.visitor END,
        request, fresh_iv, encrypt_iv(convert_to(content, 'UTF8'), key, fresh_iv, 'aes-cbc')
    FROM subjects WHERE subjects.id = changed.visitor;
    RETURN changed;
END $$;

CREATE FUNCTION announce(changed conversations, content text) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    message text := changed.id || ' ' || changed.last_seq || ' ' || content;
BEGIN
    PERFORM pg_notify('messages', message),
        pg_notify('inboxes', changed.agent || ' ' || changed.unread || ' ' || message);
END $$;

-- A transaction that notifies holds a global lock until its commit has reached a standby, which prevents
-- group commit. So the message commits first. The second transaction writes no table and waits for no sync.
CREATE PROCEDURE append_message(chat bigint, request text, content text, INOUT assigned bigint)
LANGUAGE plpgsql AS $$
DECLARE
    changed conversations := store_message(chat, request, content);
BEGIN
    assigned := changed.last_seq;
    COMMIT;
    PERFORM announce(changed, content);
END $$;

CREATE PROCEDURE append_messages(chats bigint[], requests text[], contents text[], INOUT assigned bigint[])
LANGUAGE plpgsql AS $$
DECLARE
    changed conversations[];
BEGIN
    SELECT array_agg(store_message(chat, request, content) ORDER BY place) INTO changed
    FROM unnest(chats, requests, contents) WITH ORDINALITY AS batch (chat, request, content, place);
    COMMIT;
    SELECT array_agg((changed[place]).last_seq ORDER BY place) INTO assigned
    FROM generate_subscripts(changed, 1) AS place;
    PERFORM announce(changed[place], contents[place]) FROM generate_subscripts(changed, 1) AS place;
END $$;
