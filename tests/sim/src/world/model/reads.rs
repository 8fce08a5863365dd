//! Reads from a node's services what a sequence compares with the model.

use eunoe_chat::messaging::{
    Caller, ConversationName, MaybeErased, MessageView, PageRequest, PageStart, PageView, PartContent,
};
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::control::ErasureRow;
use eunoe_core::data::ConversationState;
use eunoe_proto::accountability::{self, Notification};
use eunoe_proto::rights::{self, DeferredErasure};
use eunoe_rights::erasure::request::ErasureViewer;
use eunoe_rights::subjects::export::stream::ExportItem;
use futures::TryStreamExt as _;

use super::calls::{Calls, DPO, PLATFORM, RECIPIENT, address, erasure_id, name, reference, request};
use super::expected::Served;
use super::ops::{Purpose, Who};

fn text_of(message: &MessageView) -> Option<String> {
    let MaybeErased::Ok(PartContent::Text(text)) = &message.parts.first()?.content else {
        return None;
    };
    Some(text.clone())
}

impl Calls {
    pub(super) async fn deferred(&self) -> ApiResult<Vec<DeferredErasure>> {
        let listed = self
            .services
            .rights
            .list_deferred_erasures(&self.tenant, Default::default());
        Ok(Box::pin(listed).await?.erasures)
    }

    /// Returns an erasure, if it has started.
    pub(super) async fn erasure(&self, id: &str) -> ApiResult<Option<ErasureRow>> {
        match self
            .services
            .erasure
            .erasure(Some(&self.tenant), &erasure_id(id), &ErasureViewer::Any)
            .await
        {
            Err(error) if error.reason == "NOT_FOUND" => Ok(None),
            result => result.map(|view| Some(view.row).filter(ErasureRow::has_started)),
        }
    }

    /// Returns whether a person's own erasure is deferred without restricting them.
    pub(super) async fn is_lifted(&self, who: Who) -> ApiResult<bool> {
        let request = request!(rights::GetSubjectRequest {
            subject: reference(who)
        });
        let status = self
            .services
            .rights
            .get_subject(&self.tenant, request)
            .await?
            .status;
        Ok(status.unwrap_or_default().erasure_pending)
    }

    /// Returns where reads of the conversation with the reference `text` return that text.
    pub(super) async fn read(&self, text: &str, purpose: Purpose, by: &Caller) -> ApiResult<Served> {
        self.read_named(ConversationName::ExternalRef(text.to_owned()), text, purpose, by)
            .await
    }

    /// Likewise, for a conversation with any name.
    pub(super) async fn read_named(
        &self,
        chat: ConversationName,
        text: &str,
        purpose: Purpose,
        by: &Caller,
    ) -> ApiResult<Served> {
        let request = PageRequest {
            only: Vec::new(),
            view: Some(PageView::Roots),
            backward: false,
            start: PageStart::End,
            size: 1,
        };
        let service = &self.services.chat;
        let purpose = name(purpose);
        let page = service
            .messages(&self.tenant, by, &chat, &purpose, request)
            .await?;
        let view = service
            .get_conversation(&self.tenant, by, &chat, &purpose)
            .await?;
        let naming = view.naming.ok().filter(|it| it.external_ref == text);
        let children = page.messages.iter().filter_map(|it| it.children.as_ref());
        let mut annotations = children
            .flat_map(|it| &it.annotations)
            .filter_map(MessageView::annotation);
        Ok(Served {
            annotation: annotations.any(|it| it.value == text),
            message: page.messages.iter().filter_map(text_of).any(|it| it == text),
            label: view.desk.details.labels == [text],
            reference: naming.is_some(),
            is_closed: naming.is_some() && view.state != ConversationState::Open,
            title: naming.is_some_and(|it| it.title == text),
        })
    }

    pub(super) async fn consents(&self, who: Who) -> ApiResult<rights::ListConsentsResponse> {
        let request = request!(rights::ListConsentsRequest {
            subject: reference(who)
        });
        self.services.rights.list_consents(&self.tenant, request).await
    }

    /// Returns the texts in a person's export.
    pub(super) async fn export(&self, who: Who) -> ApiResult<Vec<String>> {
        let request = request!(rights::ExportSubjectRequest {
            subject: reference(who)
        });
        let mut items = self
            .services
            .rights
            .export_subject(&self.tenant, PLATFORM, request)
            .await?;
        let mut texts = Vec::new();
        while let Some(item) = items.try_next().await? {
            if let ExportItem::Message(message) = item {
                texts.extend(text_of(&message));
            }
        }
        Ok(texts)
    }

    /// Returns the references that a lookup of a person's address finds.
    pub(super) async fn find(&self, person: usize) -> ApiResult<Vec<String>> {
        let request = request!(rights::FindSubjectsRequest {
            query: address(person)
        });
        let found = self
            .services
            .requests
            .find_subjects(&self.tenant, request, DPO)
            .await?;
        Ok(found.subjects.into_iter().map(|it| it.subject).collect())
    }

    pub(super) async fn open_cases(&self) -> ApiResult<Vec<String>> {
        let listed = self
            .services
            .cases
            .list_cases(&self.tenant, Default::default())
            .await?;
        Ok(listed.cases.into_iter().map(|it| it.id).collect())
    }

    pub(super) async fn steps(&self, case_id: String) -> ApiResult<Vec<rights::CaseStep>> {
        let request = request!(rights::GetCaseRequest { case_id });
        Ok(self.services.cases.get_case(&self.tenant, request).await?.steps)
    }

    /// Pulls and acknowledges the recipient's notifications.
    pub(super) async fn pull(&self) -> ApiResult<Vec<Notification>> {
        let service = &self.services.accountability;
        let request = request!(accountability::PullNotificationsRequest {
            recipient: RECIPIENT.into(),
            page_size: 200
        });
        let pulled = service
            .pull_notifications(&self.tenant, request, PLATFORM, false)
            .await?
            .notifications;
        if !pulled.is_empty() {
            let request = request!(accountability::AckNotificationsRequest {
                recipient: RECIPIENT.into(),
                ids: pulled.iter().map(|it| it.id.clone()).collect()
            });
            service.ack_notifications(&self.tenant, request, PLATFORM).await?;
        }
        Ok(pulled)
    }
}
