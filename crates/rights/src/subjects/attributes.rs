//! Stores and returns a visitor's attributes. Each is a record under the person's key, the purpose key if
//! there is one, and the day key of the purpose's retention class.

use std::cmp::Reverse;

use eunoe_boxed::boxed;
use eunoe_chat::attribute_ids::attribute_id;
use eunoe_chat::call::caller::Caller;
use eunoe_chat::gate::growth::Growth;
use eunoe_chat::gate::permit::{self, Involvement};
use eunoe_chat::gate::subject::{Subject, TEXT_BYTES_MAX};
use eunoe_chat::ledger::buffer::Object;
use eunoe_chat::records::retry_conflicts;
use eunoe_chat::storage::journal::Journal;
use eunoe_chat::storage::keeping::Removal;
use eunoe_chat::storage::reach::{Reach, Waiting};
use eunoe_chat::wire::{bounded, stored_time, timestamp};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control;
use eunoe_core::record::{Collection, Expected, RecordName, RecordWrite};
use eunoe_proto::policy::Purpose;
use eunoe_proto::record::LossOrigin;
use eunoe_proto::rights::{
    Attribute, GetAttributesRequest, GetAttributesResponse, SetAttributesRequest, SetAttributesResponse,
};
use eunoe_types::{Bucket, Kid, TenantId, TimeMs, limits};

use super::RightsService;
use super::minimise::{is_form_text, minimise};
use super::replacing::StoredAttributes;

/// Maximum attributes per call.
const ATTRIBUTES_MAX: usize = 32;

/// Checks the number of attributes in a call.
pub(crate) fn check_count(count: usize) -> ApiResult<()> {
    match (1..=ATTRIBUTES_MAX).contains(&count) {
        true => Ok(()),
        false => Err(ApiError::invalid(
            "attributes",
            format!("must be 1 to {ATTRIBUTES_MAX}"),
        )),
    }
}

/// Checks an attribute, and returns what is stored of it. An empty value deletes it.
pub(super) fn minimised(purpose: &Purpose, given: &Attribute) -> ApiResult<Attribute> {
    if !purpose.attributes.contains(&given.name) {
        return Err(ApiError {
            reason: "ATTRIBUTE_UNDECLARED",
            ..ApiError::invalid("name", "must be an attribute that the purpose declares")
        });
    }
    bounded("value", &given.value, 0, TEXT_BYTES_MAX)?;
    let mut attribute = Attribute {
        name: given.name.clone(),
        purpose: purpose.name.clone(),
        ..Attribute::default()
    };
    if given.value.is_empty() {
        return Ok(attribute);
    }
    if (given.form_text || is_form_text(&given.name)) && !given.submitted {
        return Err(ApiError {
            reason: "FORM_NOT_SUBMITTED",
            ..ApiError::invalid(
                "submitted",
                "text from a form is stored only after the person has submitted it",
            )
        });
    }
    attribute.value = minimise(&given.name, &given.value).map_err(|rule| ApiError::invalid("value", rule))?;
    Ok(attribute)
}

fn all_minimised(purpose: &Purpose, given: &[Attribute]) -> ApiResult<Vec<Attribute>> {
    let mut attributes: Vec<Attribute> = Vec::new();
    for (at, given) in given.iter().enumerate() {
        let attribute = match attributes.iter().any(|earlier| earlier.name == given.name) {
            true => Err(ApiError::invalid("name", "must not be named twice")),
            false => minimised(purpose, given),
        };
        attributes.push(attribute.map_err(|error| error.within(&format!("attributes[{at}]")))?);
    }
    Ok(attributes)
}

/// Checked attributes of one purpose that are about to be stored.
pub(super) struct AttributeChange<'a> {
    pub(super) purpose: &'a Purpose,
    /// An empty value deletes its attribute.
    pub(super) attributes: Vec<Attribute>,
    /// The recipient that wrote them back, and so needs no update.
    pub(super) source: Option<&'a str>,
    /// Whose decision removes the old values.
    pub(super) removal: Removal,
}

impl RightsService {
    /// Stores attributes, all or none.
    #[boxed]
    pub async fn set_attributes(
        &self,
        tenant: &TenantId,
        request: SetAttributesRequest,
        caller: &Caller,
    ) -> ApiResult<SetAttributesResponse> {
        check_count(request.attributes.len())?;
        let subject = self.gate.subject(tenant, "subject", &request.subject).await?;
        let purpose = self.gate.declared(subject.tenant, &request.purpose)?;
        let attributes = self
            .store_attributes(subject, &purpose, &request.attributes, caller, None)
            .await?;
        Ok(SetAttributesResponse { attributes })
    }

    /// Stores attributes with an update for each recipient of the purpose, except the one that is their
    /// `source`. Returns what was stored.
    pub(crate) async fn store_attributes(
        &self,
        mut subject: Subject,
        purpose: &Purpose,
        given: &[Attribute],
        caller: &Caller,
        source: Option<&str>,
    ) -> ApiResult<Vec<Attribute>> {
        let rules = self.gate.rules(subject.tenant)?;
        self.gate
            .permit(&rules, subject.current_key(), &purpose.name, Involvement::Owner)?;
        let attributes = all_minimised(purpose, given)?;
        let bytes = attributes.iter().map(|attribute| attribute.value.len()).sum();
        if bytes > 0 {
            let admitted = self.gate.admit(subject.tenant, Growth::Anywhere(bytes));
            // Replacing a wrong value serves Art. 16, as a rectification does.
            if admitted.is_err() && !Box::pin(self.are_stored(&subject, &purpose.name, &attributes)).await? {
                admitted?;
            }
            self.gate.ensure_key(&mut subject).await?;
        }
        let change = AttributeChange {
            purpose,
            attributes,
            source,
            removal: rules.removal_by_change(&purpose.name),
        };
        self.write_attributes(&subject, change, caller).await
    }

    /// Stores attributes that the caller has permitted, and returns what was stored.
    pub(super) async fn write_attributes(
        &self,
        subject: &Subject,
        change: AttributeChange<'_>,
        caller: &Caller,
    ) -> ApiResult<Vec<Attribute>> {
        let AttributeChange { purpose, source, .. } = change;
        let keys = self.attribute_keys(subject, purpose).await?;
        self.ledger
            .note_attribute_change(subject, caller, &purpose.name, source)
            .await?;
        let records = self.context.records();
        let kid = subject.kid()?;
        let origin = match change.attributes.iter().all(|it| it.value.is_empty()) {
            true => self.ledger.loss_origin(&subject.tenant_id, caller).await?,
            // A new value may correct the old one.
            false => LossOrigin::default(),
        };
        let journal = |owner| Journal {
            records,
            tenant: subject.tenant,
            owner,
        };
        let attempt = || async {
            let stored = StoredAttributes::read(journal(kid), &purpose.name).await?;
            // A restore recognises by its time that a value is older than a loss.
            let after = TimeMs(stored.latest_ms()? + 1);
            let time = Some(timestamp(stored_time(self.context.now()).max(after)));
            let mut writes = Vec::new();
            for attribute in &change.attributes {
                let name = RecordName::new(
                    Collection::Attribute,
                    kid,
                    attribute_id(&purpose.name, &attribute.name),
                );
                let attribute = Attribute {
                    time,
                    ..attribute.clone()
                };
                writes.push(match attribute.value.is_empty() {
                    true => RecordWrite::delete(name, Expected::Any),
                    false => records.put(name, &keys, Expected::Any, &attribute)?,
                });
            }
            writes.extend(self.ledger.reference_write(subject, &purpose.name, &keys)?);
            writes.extend(
                self.notifier
                    .update_notifications(subject, purpose, &keys, source)
                    .await?,
            );
            match self.replace_attributes(&stored, &change, &origin, writes).await? {
                true => Ok(time),
                false => Err(permit::Refusal::Restricted.into()),
            }
        };
        let time = retry_conflicts(attempt).await?;
        // The person's other keys must not keep a value that this call replaces.
        for other in self
            .gate
            .keys(subject, Reach::Named)?
            .without_waiting(Waiting::Reconciled)
            .into_iter()
            .skip(1)
        {
            let delete = || async {
                let stored = StoredAttributes::read(journal(other), &purpose.name).await?;
                let ids = change
                    .attributes
                    .iter()
                    .map(|it| attribute_id(&purpose.name, &it.name));
                let names = ids.map(|id| RecordName::new(Collection::Attribute, other, id));
                let writes = Vec::from_iter(names.map(|name| RecordWrite::delete(name, Expected::Any)));
                self.replace_attributes(&stored, &change, &origin, writes).await
            };
            retry_conflicts(delete)
                .await
                .map_err(ApiError::after_the_effect)?;
        }
        let mut attributes = change.attributes;
        attributes.iter_mut().for_each(|attribute| attribute.time = time);
        attributes.retain(|attribute| !attribute.value.is_empty());
        Ok(attributes)
    }

    /// Whether each attribute that has a value replaces a stored one.
    async fn are_stored(
        &self,
        subject: &Subject,
        purpose: &str,
        attributes: &[Attribute],
    ) -> ApiResult<bool> {
        if subject.current_key().is_none() {
            return Ok(false);
        }
        let records = self.context.records();
        let prefix = subject.record(Collection::Attribute, attribute_id(purpose, ""))?;
        records.barriers(&prefix).await?;
        let rows = records.fetch_rows(&prefix, None, limits::PAGE_MAX).await?;
        let is_stored = |it: &Attribute| {
            rows.iter()
                .any(|(name, _)| name.id == attribute_id(purpose, &it.name))
        };
        Ok(attributes.iter().all(|it| it.value.is_empty() || is_stored(it)))
    }

    /// Returns the keys of a new attribute, other than the person's own.
    async fn attribute_keys(&self, subject: &Subject, purpose: &Purpose) -> ApiResult<Vec<Kid>> {
        let tenant = self.context.known_tenant(&subject.tenant_id).await?;
        let class = Some(purpose.retention_class.as_str()).filter(|name| !name.is_empty());
        let bucket = Bucket {
            class: self
                .retention
                .retention_class(&tenant, class.unwrap_or(control::DEFAULT_CLASS))
                .await?,
            day: self.context.groups.clock().date()?.day(),
        };
        let mut keys = vec![subject.tenant, self.context.keys.bucket(&tenant, bucket).await?];
        keys.extend(self.gate.purpose_key(
            &*self.gate.rules(subject.tenant)?,
            subject.kid()?,
            &purpose.name,
        )?);
        Ok(keys)
    }

    /// Returns the attributes that are stored for a purpose and that it still declares.
    #[boxed]
    pub async fn get_attributes(
        &self,
        tenant: &TenantId,
        request: GetAttributesRequest,
        caller: &Caller,
    ) -> ApiResult<GetAttributesResponse> {
        let subject = self.gate.known_subject(tenant, &request.subject).await?;
        let purpose = self.gate.declared(subject.tenant, &request.purpose)?;
        let visit = self
            .ledger
            .visit(tenant, caller, Object::Attributes, &purpose.name)
            .await?;
        let mut attributes = Vec::new();
        for kid in self
            .gate
            .keys(&subject, Reach::Named)?
            .without_waiting(Waiting::NotServed)
        {
            self.context
                .records()
                .barriers(&RecordName::new(Collection::Attribute, kid, []))
                .await?;
            let own = match self.permitted_attributes(subject.tenant, kid, &purpose).await {
                Err(error) if permit::Refusal::caused(&error) && Some(kid) != subject.current_key() => {
                    continue;
                }
                own => own?,
            };
            if let Some(visit) = visit.as_ref().filter(|_| !own.is_empty()) {
                self.ledger
                    .note_reads(visit, [kid], std::slice::from_ref(&purpose.name));
            }
            attributes.extend(own);
        }
        attributes.sort_by_key(|it| (it.name.clone(), Reverse(stored_time(it.time))));
        attributes.dedup_by(|older, newer| older.name == newer.name);
        Ok(GetAttributesResponse { attributes })
    }

    /// Returns a person's attributes for a purpose, if the policy check passes.
    pub(crate) async fn permitted_attributes(
        &self,
        tenant: Kid,
        kid: Kid,
        purpose: &Purpose,
    ) -> ApiResult<Vec<Attribute>> {
        let rules = self.gate.rules(tenant)?;
        let prefix = RecordName::new(Collection::Attribute, kid, attribute_id(&purpose.name, ""));
        let prefix = self.gate.permit_records(&rules, prefix, &purpose.name)?;
        let cached = self.gate.status(&rules, kid)?;
        let status = cached.as_ref().map(|cached| &cached.status);
        let (mut page, _) = self
            .context
            .records()
            .fetch_page_permitted::<Attribute>(&prefix, None, limits::PAGE_MAX)
            .await?;
        page.retain(|it| {
            purpose.attributes.contains(&it.value.name)
                && !permit::is_obsolete(status, &purpose.name, &it.refs)
        });
        Ok(page.into_iter().map(|attribute| attribute.value).collect())
    }
}
