"""Notices and consent."""

from collections.abc import Sequence

from .. import _arguments, _person, types
from ._base import Base, as_one_person


class Consents(Base):
    async def consent(
        self, *, notice: str, purposes: Sequence[str], method: types.ConsentMethod | str, subject: str = ""
    ) -> None:
        """Records that a person saw `notice` and has just consented to `purposes`. A person's token needs no `subject`.

        It undoes a withdrawal, so call it only for the person's own action.
        """
        purposes = _arguments.strings(purposes, "purposes")
        method = _arguments.enum(types.ConsentMethod, method, "method")
        if not purposes:
            raise _arguments.invalid("purposes", "name the purposes to which the person has consented")
        client = as_one_person(self)
        subject = subject or await client._own_subject()
        await client.record_notice_shown(subject, notice)
        for purpose in purposes:
            await client.record_consent(subject, purpose=purpose, notice=notice, method=method)

    async def _own_subject(self) -> str:
        # A back end's token may have a subject too, and only the node knows which claim has the role.
        caller = await self.services.cluster.describe_caller(types.DescribeCallerRequest())
        if caller.role != "subject" or not (subject := _person.subject_of(self._calls.token())):
            raise _arguments.invalid("subject", _arguments.NEEDS_SUBJECT)
        return subject

    async def get_notice(self, notice: str, *, version: int = 0) -> types.GetNoticeResponse:
        """Returns a notice and the facts of GDPR Art. 13. Version 0 is the current one."""
        return await self.services.consent.get_notice(types.GetNoticeRequest(notice=notice, version=version))

    async def record_notice_shown(self, subject: str, notice: str, *, version: int = 0) -> types.NoticeShown:
        request = types.RecordNoticeShownRequest(subject=subject, notice=notice, version=version)
        return (await self.services.consent.record_notice_shown(request)).shown

    async def record_consent(
        self,
        subject: str,
        *,
        purpose: str,
        notice: str,
        method: types.ConsentMethod | str,
        preselected: bool = False,
        evidence: str = "",
        request_id: str = "",
    ) -> types.PurposeDecision:
        """Records a consent. The person must have been shown the notice, and a preselected choice is rejected."""
        request = types.RecordConsentRequest(
            subject=subject,
            purpose=purpose,
            notice=notice,
            method=_arguments.enum(types.ConsentMethod, method, "method"),
            preselected=preselected,
            evidence=evidence,
            request_id=request_id,
        )
        return (await self.services.consent.record_consent(request)).decision

    async def withdraw_consent(
        self, subject: str, *, purpose: str, urgent: bool = False
    ) -> types.WithdrawConsentResponse:
        """Withdraws a consent, and erases the key of the messages that were stored under it."""
        request = types.WithdrawConsentRequest(subject=subject, purpose=purpose, urgent=urgent)
        return await self.services.consent.withdraw_consent(request)
