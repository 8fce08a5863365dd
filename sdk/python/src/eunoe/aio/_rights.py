"""The rights of data subjects other than consent and erasure."""

from collections.abc import AsyncIterator

from .. import _arguments, types
from .._status import interrupted
from ._base import Base


class Rights(Base):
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
