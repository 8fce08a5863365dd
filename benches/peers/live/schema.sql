-- The live chat in PostgreSQL.
CREATE EXTENSION pgcrypto;

CREATE TABLE subjects (
    id bigint PRIMARY KEY,
    reference text NOT NULL UNIQUE,
    key bytea NOT NULL
);

-- The free space lets the counter be updated in place, without touching an index.
CREATE TABLE conversations (
    id bigint PRIMARY KEY,
    reference text NOT NULL UNIQUE,
    visitor bigint NOT NULL,
    last_seq bigint NOT NULL
) WITH (fillfactor = 80);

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
    INSERT INTO conversations VALUES (number, 'chat-' || number, number, 0);
END $$;

-- A repeated request id fails the statement, which also takes back the counter.
CREATE FUNCTION store_message(chat bigint, request text, content text) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    fresh_iv bytea := gen_random_bytes(16);
    assigned bigint;
BEGIN
    WITH counted AS (
        UPDATE conversations SET last_seq = last_seq + 1 WHERE id = chat RETURNING last_seq, visitor
    )
    INSERT INTO messages (conversation, seq, author, request_id, iv, body)
    SELECT chat, last_seq, visitor, request, fresh_iv,
        encrypt_iv(convert_to(content, 'UTF8'), key, fresh_iv, 'aes-cbc')
    FROM counted JOIN subjects ON subjects.id = visitor
    RETURNING seq INTO STRICT assigned;
    RETURN assigned;
END $$;

-- A transaction that notifies holds a global lock until its commit has reached a standby, which prevents
-- group commit. So the message commits first. The second transaction writes no table and waits for no sync.
CREATE PROCEDURE append_message(chat bigint, request text, content text, INOUT assigned bigint)
LANGUAGE plpgsql AS $$
BEGIN
    assigned := store_message(chat, request, content);
    COMMIT;
    PERFORM pg_notify('messages', chat || ' ' || assigned || ' ' || content);
END $$;

CREATE PROCEDURE append_messages(chats bigint[], requests text[], contents text[], INOUT assigned bigint[])
LANGUAGE plpgsql AS $$
BEGIN
    SELECT array_agg(store_message(chat, request, content) ORDER BY place) INTO assigned
    FROM unnest(chats, requests, contents) WITH ORDINALITY AS batch (chat, request, content, place);
    COMMIT;
    PERFORM pg_notify('messages', chat || ' ' || seq || ' ' || content)
    FROM unnest(chats, assigned, contents) AS batch (chat, seq, content);
END $$;
