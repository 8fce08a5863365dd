//! Creates a tenant in the cluster at which it arrives, and releases it when both parts are complete.

use eunoe_boxed::boxed;
use eunoe_chat::call::caller::Caller;
use eunoe_chat::moving::arrival::fixed;
use eunoe_chat::moving::departure::id_bytes;
use eunoe_chat::records::{Opened, retry_conflicts, unchanged};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control;
use eunoe_core::record::{Collection, Expected, RecordName, RecordWrite};
use eunoe_crypto::{InheritedNames, KidMask, SecretKey};
use eunoe_keyring::ArrivingTenant;
use eunoe_proto::record::Move;
use eunoe_proto::rights::{FinishMoveRequest, FinishMoveResponse, MoveHeader, MovePart};
use eunoe_types::{ErrorCode, Kid, TenantId};

use super::{MoveService, part_of, wrong_role};

/// A header that has been checked.
pub(super) struct Header {
    id: [u8; 16],
    pub(super) part: MovePart,
    pub(super) source_key: Kid,
    /// Only the rights have it.
    tenant: Option<ArrivingTenant>,
}

/// How far a move has come in its target.
pub(super) struct Arrived {
    pub(super) tenant: Kid,
    /// `None` once the move has ended.
    pub(super) state: Option<Opened<Move>>,
}

impl Header {
    pub(super) fn parse(given: Option<MoveHeader>, caller: &Caller) -> ApiResult<Self> {
        let given = given.ok_or_else(|| ApiError::invalid("header", "must be set"))?;
        let header =
            Self::decode(given).ok_or_else(|| ApiError::invalid("header", "must be that of an export"))?;
        match header.part == part_of(caller)? {
            true => Ok(header),
            false => Err(wrong_role()),
        }
    }

    fn decode(given: MoveHeader) -> Option<Self> {
        let part = given.part();
        let source_key = Kid(fixed(&given.tenant_key).ok()?);
        let tenant = match (part, given.hash_keys) {
            (MovePart::Rights, Some(keys)) => Some(ArrivingTenant {
                kid: source_key,
                lookup: SecretKey::from_bytes(&fixed(&keys.lookup).ok()?),
                names: InheritedNames {
                    locator: SecretKey::from_bytes(&fixed(&keys.locator).ok()?),
                    tenant: TenantId::new(&keys.first_name).ok()?,
                    mask: KidMask(fixed(&keys.first_mask).ok()?),
                },
            }),
            (MovePart::Content, None) => None,
            (MovePart::Unspecified | MovePart::Rights | MovePart::Content, _) => return None,
        };
        Some(Self {
            id: fixed(&given.move_id).ok()?,
            part,
            source_key,
            tenant,
        })
    }

    /// The name of the record that marks the move as complete, so that repeating its import does nothing.
    fn end_name(&self, tenant: Kid) -> RecordName {
        RecordName::new(Collection::Move, tenant, self.id)
    }
}

fn rights_missing() -> ApiError {
    ApiError::precondition(
        "MOVE_INCOMPLETE",
        "a DPO must import the rights of this move first",
    )
}

fn tenant_exists() -> ApiError {
    let message = "this cluster has a tenant with that name, which is not part of this move; choose another name, or \
                   erase that tenant";
    ApiError::new(ErrorCode::AlreadyExists, "TENANT_EXISTS", message)
}

impl MoveService {
    /// Returns the state of a header's move. For the rights, it creates the tenant if that is missing.
    pub(super) async fn arrive(&self, name: &TenantId, header: &Header) -> ApiResult<Arrived> {
        let context = &self.context;
        context.quota.take(name, 1)?;
        context.keys.barrier().await?;
        if let Some(arriving) = &header.tenant {
            context.keys.create_arriving_tenant(name, arriving).await?;
            retry_conflicts(|| self.begin_if_new(name, header, arriving)).await?;
        }
        self.arrived(name, header)
    }

    /// Marks a tenant as moving, if this header has created it and nothing has happened since.
    async fn begin_if_new(
        &self,
        name: &TenantId,
        header: &Header,
        arriving: &ArrivingTenant,
    ) -> ApiResult<()> {
        let context = &self.context;
        context.keys.barrier().await?;
        let tenant = context.tenant_despite_move(name).await?;
        let kid = tenant.key().kid();
        let is_same =
            tenant.has_moved_here() && tenant.lasting_id(kid) == arriving.names.mask.apply(arriving.kid.0);
        drop(tenant);
        let control = context.groups.control();
        let is_unused = control.with_view(|view| control::rights(view, &kid))??.is_none()
            && control
                .with_view(|view| control::children(view, &kid, None))??
                .is_empty();
        if !is_same || !is_unused {
            return Ok(());
        }
        let state = Move {
            id: id_bytes(header.id),
            is_target: true,
            source_key: id_bytes(header.source_key.0),
            ..Move::default()
        };
        let records = context.records();
        let write = records.put(control::move_name(kid), &[], Expected::Absent, &state)?;
        records.write_binding(kid, vec![write]).await?;
        context.remember_name(kid, name).await?;
        context.propagate_fences().await
    }

    /// Reads the state of a header's move on this node.
    fn arrived(&self, name: &TenantId, header: &Header) -> ApiResult<Arrived> {
        let keys = &self.context.keys;
        let tenant = keys.known_tenant(name)?.map(|it| it.key().kid());
        let tenant = tenant
            .filter(|kid| !keys.is_fenced(kid))
            .ok_or_else(rights_missing)?;
        if self
            .context
            .records()
            .get::<Move>(&header.end_name(tenant))?
            .is_some()
        {
            return Ok(Arrived { tenant, state: None });
        }
        let is_same =
            |it: &Move| it.is_target && it.id == header.id[..] && it.source_key == header.source_key.0[..];
        let state = self.state(tenant)?.filter(|it| is_same(&it.value));
        let state = state.ok_or_else(tenant_exists)?;
        if header.part == MovePart::Content && !state.value.has_rights {
            return Err(rights_missing());
        }
        Ok(Arrived {
            tenant,
            state: Some(state),
        })
    }

    /// Declares the caller's part complete.
    #[boxed]
    pub async fn finish_move(
        &self,
        tenant: &TenantId,
        request: FinishMoveRequest,
        caller: &Caller,
    ) -> ApiResult<FinishMoveResponse> {
        let header = Header::parse(request.header, caller)?;
        self.context.quota.take(tenant, 1)?;
        let finished = retry_conflicts(|| self.try_finish(tenant, &header)).await?;
        let spread = async {
            self.context.propagate_fences().await?;
            let rights = &self.erasure.rights;
            if finished && rights.can_defer()? {
                let tenant = self.context.known_tenant(tenant).await?.key().kid();
                Box::pin(rights.settle_deferrals(tenant, None)).await?;
            }
            ApiResult::Ok(())
        };
        spread.await.map_err(ApiError::after_the_effect)?;
        Ok(FinishMoveResponse { finished })
    }

    async fn try_finish(&self, name: &TenantId, header: &Header) -> ApiResult<bool> {
        self.context.keys.barrier().await?;
        let Arrived { tenant, state } = self.arrived(name, header)?;
        let Some(state) = state else {
            return Ok(true);
        };
        let records = self.context.records();
        let is_last = header.part == MovePart::Content;
        let complete = Move {
            has_rights: true,
            ..state.value.clone()
        };
        let writes = match is_last {
            true => vec![
                RecordWrite::delete(state.name.clone(), unchanged(Some(&state))),
                records.put(header.end_name(tenant), &[], Expected::Any, &complete)?,
            ],
            false => vec![records.replace(&state, &complete)?],
        };
        records.write_binding(tenant, writes).await?;
        Ok(is_last)
    }
}
