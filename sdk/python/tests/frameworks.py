"""A real agent of each framework, with a scripted model, behind one interface.

Each agent answers `question N` with `answer N`, and first calls a tool whose result is `result N`.
"""

import asyncio
import json
from datetime import UTC, datetime

import agents
from agents.testing import ModelStep, ScriptedModel, assistant_message, function_call
from chatkit.agents import AgentContext, simple_to_agent_input, stream_agent_response
from chatkit.server import ChatKitServer
from chatkit.store import NotFoundError
from langchain.agents import create_agent
from langchain_core.language_models.fake_chat_models import GenericFakeChatModel
from langchain_core.messages import AIMessage

from eunoe.adapters.agents import EunoeSession
from eunoe.adapters.chatkit import EunoeStore
from eunoe.adapters.langgraph import EunoeSaver

agents.set_tracing_disabled(True)
PERSON = "user/anna"


class Framework:
    """`during_tool` runs in the middle of each turn."""

    def __init__(self, client):
        self.client, self.turns, self.during_tool = client, 0, lambda: None

    def look_up(self) -> str:
        """Looks up an order."""
        self.during_tool()
        return f"result {self.turns}"

    def talk(self):
        self.turns += 1
        self.run(f"question {self.turns}", f"answer {self.turns}")

    def expected(self, *turns):
        return [f"{kind} {turn}" for turn in turns for kind in self.kinds]

    def agent(self, answer):
        call = function_call("look_up", {}, call_id=f"call-{self.turns}")
        steps = [[call], [assistant_message(answer, item_id=f"message-{self.turns}")]]
        model = ScriptedModel([ModelStep(output=step) for step in steps])
        return agents.Agent(name="helper", model=model, tools=[agents.function_tool(self.look_up)])


class ToolModel(GenericFakeChatModel):
    def bind_tools(self, tools, **_):
        return self


class LangGraph(Framework):
    kinds = ("question", "result", "answer")
    config = {"configurable": {"thread_id": "thread", "user_id": PERSON}}

    def __init__(self, client):
        super().__init__(client)
        self.saver = EunoeSaver(client, purpose="support")

    def run(self, question, answer):
        call = AIMessage("", tool_calls=[{"name": "look_up", "args": {}, "id": f"call-{self.turns}"}])
        model = ToolModel(messages=iter([call, AIMessage(answer)]))
        graph = create_agent(model, [self.look_up], checkpointer=self.saver)
        graph.invoke({"messages": [{"role": "user", "content": question}]}, self.config)

    def history(self):
        found = EunoeSaver(self.client, purpose="support").get(self.config)
        return [it.content for it in found["channel_values"].get("messages", []) if it.content] if found else []

    def delete(self):
        EunoeSaver(self.client, purpose="support").delete_thread("thread")


class Agents(Framework):
    kinds = ("question", "result", "answer")

    def session(self):
        return EunoeSession("thread", self.client, person=PERSON, purpose="support")

    def run(self, question, answer):
        asyncio.run(agents.Runner.run(self.agent(answer), question, session=self.session()))

    def history(self):
        texts = [it.get("content") or it.get("output") for it in asyncio.run(self.session().get_items())]
        return [text if isinstance(text, str) else text[0]["text"] for text in texts if text]

    def delete(self):
        asyncio.run(self.session().clear_session())


class ChatKit(Framework):
    kinds = ("question", "answer")

    def __init__(self, client):
        super().__init__(client)
        self.store, self.thread = EunoeStore(client, person=lambda user: user, purpose="support"), None

    def run(self, question, answer):
        outer = self

        class Server(ChatKitServer):
            async def respond(self, thread, item, context):
                outer.thread = thread.id
                page = await self.store.load_thread_items(thread.id, None, 100, "asc", context)
                own = AgentContext(thread=thread, store=self.store, request_context=context)
                result = agents.Runner.run_streamed(outer.agent(answer), await simple_to_agent_input(page.data))
                # The server saves a changed thread, also after an error.
                thread.title = f"title {outer.turns} of {datetime.now(UTC).year}"
                async for event in stream_agent_response(own, result):
                    yield event

        async def process():
            message = {
                "content": [{"type": "input_text", "text": question}],
                "attachments": [],
                "inference_options": {},
            }
            params = {"input": message} | ({"thread_id": self.thread} if self.thread else {})
            request = {"type": "threads.add_user_message" if self.thread else "threads.create", "params": params}
            async for event in await Server(self.store).process(json.dumps(request), PERSON):
                if json.loads(event.removeprefix(b"data: "))["type"] == "error":
                    raise NotFoundError("the server reported an error")

        asyncio.run(process())

    def history(self):
        page = asyncio.run(self.store.load_thread_items(self.thread, None, 100, "asc", PERSON))
        return [item.content[0].text for item in page.data]

    def delete(self):
        asyncio.run(self.store.delete_thread(self.thread, PERSON))
