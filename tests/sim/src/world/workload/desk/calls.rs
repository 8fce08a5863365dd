//! Performs the calls of the desk workload on a node's services.

use eunoe_chat::messaging::{
    Annotation, Caller, ConversationName, MessageInput, MessageRef, MessageView, PageRequest, PageStart,
    PageView, Person as Named,
};
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::data::{ChildKind, Parent, ParticipantKind};
use eunoe_desk::changes::Target;
use eunoe_node::services::Services;
use eunoe_proto::desk::{InboxFilter, ListInboxRequest, SearchMessagesRequest, UpdateConversationRequest};
use eunoe_rights::erasure::request::{ErasureRequest, ErasureTarget};
use eunoe_types::{ConversationId, Role, Seq, TenantId, TimeMs};

use crate::history::rights::Scope;
use crate::history::{Chat, Create, Person, Profile, Request, Tenant, Text};
use crate::world::workload::names::{self, PURPOSE};

/// The tenant of this workload.
const TENANT: Tenant = Tenant(300);
/// The label that conversations get.
const LABEL: &str = "urgent";
/// More messages than a conversation gets.
const PAGE: usize = 50;

/// Who reads or writes. Each conversation has its own visitor and agents.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Who {
    Platform,
    Visitor,
    Agent(u32),
}

/// A call that changes a conversation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Change {
    Create,
    /// The visitor's message or an agent's private note, perhaps with an original time.
    Write(Who, Text, Option<TimeMs>),
    /// The visitor's or an agent's private reply to the first message.
    Reply(Who, Text),
    /// The visitor's annotation of the first message. With `true`, it takes the previous one back.
    Vote(Text, bool),
    /// Assigns an agent, and removes the previous one.
    Assign(Who),
    Add(Who),
    Remove(Who),
    Label,
    Close,
    Reopen,
    Erase(Scope),
}

/// A call that reads.
#[derive(Clone, Copy, Debug)]
pub(super) enum Look {
    Messages,
    /// The first root, with its count of replies and its annotations.
    Root,
    Conversation,
    Inbox,
    LabelledInbox,
    Search(Text),
}

/// What a read returned of one conversation.
#[derive(Debug, Default)]
pub(super) struct Seen {
    /// The number of its last message, or else of its entries or hits.
    pub(super) count: u64,
    /// The sequence numbers and texts of its messages.
    pub(super) messages: Vec<(u64, Option<Text>)>,
}

/// A conversation, with its id once that is known.
#[derive(Clone, Copy)]
pub(super) struct Ticket {
    pub(super) number: u32,
    pub(super) id: ConversationId,
}

impl Ticket {
    fn person(self, who: Who) -> Named {
        match who {
            Who::Agent(agent) => Named {
                subject: names::reference(Person(1_000 * (self.number + 1) + agent)),
                kind: ParticipantKind::Agent,
            },
            Who::Platform | Who::Visitor => names::person(Person(self.number)),
        }
    }

    fn caller(self, who: Who) -> Caller {
        let role = match who {
            Who::Platform => return Caller::PLATFORM,
            Who::Visitor => Role::Subject,
            Who::Agent(_) => Role::Agent,
        };
        Caller {
            as_visitor: None,
            role,
            name: Some(self.person(who).subject),
            country: None,
        }
    }

    fn message(self, who: Who, text: Text) -> MessageInput {
        MessageInput {
            conversation: self.id,
            request_id: Some(names::request(Request(text.0))),
            author: self.person(who),
            parts: vec![names::part(text, &[])],
            purpose: PURPOSE.into(),
            time: None,
            is_private: who != Who::Visitor,
            masked: 0,
            parent: None,
        }
    }

    async fn vote(self, services: &Services, text: Text, takes_back: bool) -> ApiResult<ConversationId> {
        let value = if takes_back {
            String::new()
        } else {
            text.0.to_string()
        };
        let parts = vec![
            Annotation {
                name: "vote".into(),
                value,
            }
            .to_part(),
        ];
        let message = MessageInput {
            parts,
            ..self.message(Who::Visitor, text)
        };
        self.add_child(services, message, ChildKind::Annotation).await
    }

    /// Appends a message under the first one.
    async fn add_child(
        self,
        services: &Services,
        message: MessageInput,
        kind: ChildKind,
    ) -> ApiResult<ConversationId> {
        let tenant = &names::tenant(TENANT);
        let name = &ConversationName::Id(self.id);
        let first = services
            .chat
            .message(tenant, &Caller::PLATFORM, name, &MessageRef::Seq(Seq(1)), PURPOSE);
        let parent = Some(Parent {
            id: first.await?.id,
            kind,
        });
        Ok(services
            .chat
            .append(tenant, MessageInput { parent, ..message })
            .await?
            .conversation)
    }

    /// Performs a change, and returns the conversation's id.
    pub(super) async fn change(self, services: &Services, change: Change) -> ApiResult<ConversationId> {
        let tenant = &names::tenant(TENANT);
        let name = &ConversationName::Id(self.id);
        let by = &Caller::PLATFORM;
        let target = Target {
            tenant,
            name,
            purpose: PURPOSE,
        };
        let view = match change {
            Change::Create => {
                let new = names::conversation(&Create {
                    chat: Chat(self.number),
                    tenant: TENANT,
                    profile: Profile::Support(Person(self.number)),
                });
                services.chat.create_conversation(tenant, by, new).await?.0
            }
            Change::Write(who, text, time) => {
                let message = MessageInput {
                    time,
                    ..self.message(who, text)
                };
                return Ok(Box::pin(services.chat.append(tenant, message))
                    .await?
                    .conversation);
            }
            Change::Reply(who, text) => {
                return Box::pin(self.add_child(services, self.message(who, text), ChildKind::Reply)).await;
            }
            Change::Vote(text, takes_back) => return Box::pin(self.vote(services, text, takes_back)).await,
            Change::Assign(who) => {
                Box::pin(
                    services
                        .desk
                        .assign(target, by, Some(self.person(who).subject), true),
                )
                .await?
            }
            Change::Add(who) => {
                services
                    .desk
                    .add_participant(target, by, self.person(who))
                    .await?
            }
            Change::Remove(who) => {
                services
                    .desk
                    .remove_participant(target, by, &self.person(who).subject)
                    .await?
            }
            Change::Label => {
                let request = UpdateConversationRequest {
                    add_labels: vec![LABEL.into()],
                    ..Default::default()
                };
                services.desk.update_conversation(target, by, &request).await?
            }
            Change::Close => {
                services
                    .chat
                    .close_conversation(tenant, by, name, PURPOSE, None)
                    .await?
            }
            Change::Reopen => Box::pin(services.desk.reopen(target, by)).await?,
            Change::Erase(scope) => return Box::pin(self.erase(services, tenant, scope)).await,
        };
        Ok(view.id)
    }

    async fn erase(self, services: &Services, tenant: &TenantId, scope: Scope) -> ApiResult<ConversationId> {
        let request = ErasureRequest {
            target: match scope {
                Scope::Person => ErasureTarget::Subject(self.person(Who::Visitor).subject),
                Scope::Chat => ErasureTarget::Conversation(ConversationName::Id(self.id)),
            },
            request_id: format!("erasure-{}", self.number),
            reason: 1,
            urgent: false,
            hold_s: 0,
            nonce: None,
            includes_others: false,
            may_start: true,
            own_ids: false,
            person: names::requester("dpo"),
        };
        services
            .erasure
            .erase(tenant, &Caller::PLATFORM, request)
            .await
            .map(|_| self.id)
    }

    /// Performs a read.
    pub(super) async fn look(self, services: &Services, who: Who, look: Look) -> ApiResult<Seen> {
        let tenant = &names::tenant(TENANT);
        let name = &ConversationName::Id(self.id);
        let caller = &self.caller(who);
        let mut messages = Vec::new();
        let count = match look {
            Look::Messages | Look::Root => {
                let request = PageRequest {
                    only: Vec::new(),
                    view: matches!(look, Look::Root).then_some(PageView::Roots),
                    backward: false,
                    start: PageStart::End,
                    size: PAGE,
                };
                let page = Box::pin(services.chat.messages(tenant, caller, name, PURPOSE, request)).await?;
                if let Some(root) = page.messages.first().and_then(|it| it.children.as_ref()) {
                    let vote = |it: &MessageView| Some(Text(it.annotation()?.value.parse().ok()?));
                    messages.extend(root.annotations.iter().map(|it| (it.seq.0, vote(it))));
                    root.replies.into()
                } else {
                    let rows = page.messages.iter().map(names::row);
                    messages.extend(rows.map(|row| (row.seq, row.content.text())));
                    page.head.0
                }
            }
            Look::Conversation => {
                let view = services
                    .chat
                    .get_conversation(tenant, caller, name, PURPOSE)
                    .await?;
                view.head.0
            }
            Look::Inbox | Look::LabelledInbox => {
                let label = if matches!(look, Look::Inbox) { "" } else { LABEL };
                let request = ListInboxRequest {
                    filter: Some(InboxFilter {
                        purpose: PURPOSE.into(),
                        label: label.into(),
                        ..Default::default()
                    }),
                    ..Default::default()
                };
                let entries = services.desk.list_inbox(tenant, caller, request).await?.entries;
                entries.iter().filter(|it| it.conversation.id == self.id).count() as u64
            }
            Look::Search(text) => {
                let request = SearchMessagesRequest {
                    query: format!("text-{}", text.0),
                    purpose: PURPOSE.into(),
                    ..Default::default()
                };
                let hits = Box::pin(services.desk.search(tenant, caller, None, &request))
                    .await?
                    .hits;
                hits.iter().filter(|hit| hit.conversation == self.id).count() as u64
            }
        };
        Ok(Seen { count, messages })
    }
}
