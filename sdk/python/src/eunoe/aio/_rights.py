"""Notices, consent, and the rights of data subjects other than erasure."""

from collections.abc import AsyncIterator

from .. import _arguments, types
from .._status import interrupted
from ._base import Base


class Rights(Base):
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
    ) -> types.PurposeDecision:
        """Records a consent. The person must have been shown the notice, and a preselected choice is rejected."""
        request = types.RecordConsentRequest(
            subject=subject,
            purpose=purpose,
            notice=notice,
            method=_arguments.enum(types.ConsentMethod, method, "method"),
            preselected=preselected,
            evidence=evidence,
        )
        return (await self.services.consent.record_consent(request)).decision

    async def withdraw_consent(
        self, subject: str, *, purpose: str, urgent: bool = False
    ) -> types.WithdrawConsentResponse:
        """Withdraws a consent, and erases the key of the messages that were stored under it."""
        request = types.WithdrawConsentRequest(subject=subject, purpose=purpose, urgent=urgent)
        return await self.services.consent.withdraw_consent(request)

    async def subject_status(self, subject: str) -> types.SubjectStatus:
        """Returns a person's current decisions and restriction."""
        return (await self.services.subject.get_subject(types.GetSubjectRequest(subject=subject))).status

    async def restrict(self, subject: str, ground: types.RestrictionGround | str) -> types.SubjectStatus:
        """Restricts processing (GDPR Art. 18)."""
        request = types.RestrictSubjectRequest(
            subject=subject, ground=_arguments.enum(types.RestrictionGround, ground, "ground")
        )
        return (await self.services.subject.restrict_subject(request)).status

    async def lift_restriction(self, subject: str, *, informed: bool) -> types.SubjectStatus:
        """Ends a restriction. `informed` confirms that the person was informed, and must be true."""
        request = types.LiftRestrictionRequest(subject=subject, informed=informed)
        return (await self.services.subject.lift_restriction(request)).status

    async def object_to_purpose(self, subject: str, *, purpose: str, note: str = "") -> types.ObjectToPurposeResponse:
        """Blocks a purpose for a person and opens a case (GDPR Art. 21)."""
        request = types.ObjectToPurposeRequest(subject=subject, purpose=purpose, note=note)
        return await self.services.subject.object_to_purpose(request)

    async def export_subject(
        self, subject: str, *, portable: bool = False, case_id: str = ""
    ) -> AsyncIterator[types.ExportSubjectResponse]:
        """Yields a person's data (GDPR Art. 15 and 20), from the header to the summary.

        An export cannot be resumed. If it fails, discard its items and start another.
        """
        request = types.ExportSubjectRequest(subject=subject, portable=portable, case_id=case_id)
        is_complete = False
        async for item in self.services.subject.export_subject(request):
            is_complete = item.HasField("summary")
            if not item.HasField("heartbeat"):
                yield item
        if not is_complete:
            raise interrupted("the export ended without its summary")
