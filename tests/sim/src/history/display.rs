//! Human-readable formatting of calls.

use std::fmt;

use super::{
    Append, Call, Content, Erasure, History, Operation, Outcome, Page, Profile, Reply, Row, TailEvent,
    TailStart, Target,
};

/// Maximum number of rows printed for a page. For a longer page, only the first and last rows are printed.
const ROWS_SHOWN: usize = 12;

impl fmt::Display for History {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.calls().iter().try_for_each(|call| writeln!(f, "{call}"))
    }
}

impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "#{} [{}..", self.id, self.started)?;
        match self.ended {
            Some(tick) => write!(f, "{tick}]")?,
            None => f.write_str("never]")?,
        }
        write!(
            f,
            " {} at {}: {} -> {}",
            self.client, self.node, self.operation, self.outcome
        )?;
        for (tick, event) in &self.tail.events {
            write!(f, "; {tick}: {event}")?;
        }
        match self.tail.end {
            Some((tick, end)) => write!(f, "; {tick}: ended {end:?}"),
            None => Ok(()),
        }
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Create(new) => {
                write!(f, "create {} of {}, ", new.chat, new.tenant)?;
                match new.profile {
                    Profile::Support(principal) => write!(f, "principal {principal}"),
                    Profile::Peer => f.write_str("peers"),
                }
            }
            Self::Close(chat) => write!(f, "close {chat}"),
            Self::Append(append) => append.fmt(f),
            Self::Edit(edit) => write!(
                f,
                "edit position {} of {} by {} to {} as {}",
                edit.seq, edit.chat, edit.author, edit.text, edit.request
            ),
            Self::Redact(chat, seq) => write!(f, "redact position {seq} of {chat}"),
            Self::Upload(chat) => write!(f, "upload a file for {chat}"),
            Self::Download(chat, seq) => write!(f, "download the file at position {seq} of {chat}"),
            Self::Read(chat) => write!(f, "read {chat}"),
            Self::Tail { chat, start } => match start {
                TailStart::Now => write!(f, "tail {chat} from now"),
                TailStart::After(seq) => write!(f, "tail {chat} after {seq}"),
                TailStart::Position { seq, issued } => {
                    write!(f, "tail {chat} from the token after {seq} issued at {issued}")
                }
            },
            Self::Erase(erase) => {
                write!(f, "erase {}", erase.target)?;
                erase.request.map_or(Ok(()), |request| write!(f, " as {request}"))
            }
            Self::Cancel(erasure) => write!(f, "cancel {erasure}"),
            Self::GetErasure(erasure) => write!(f, "get {erasure}"),
            Self::Expire(chat) => write!(f, "{chat} expires"),
        }
    }
}

impl fmt::Display for Append {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "append {} of {} to {} as {}",
            self.text, self.author, self.chat, self.request
        )?;
        self.about
            .iter()
            .try_for_each(|person| write!(f, ", about {person}"))
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Person(tenant, person) => write!(f, "{person} of {tenant}"),
            Self::Chat(chat) => chat.fmt(f),
            Self::Tenant(tenant) => tenant.fmt(f),
        }
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Pending => f.write_str("no response"),
            Self::Ok(reply) => reply.fmt(f),
            Self::Refused(refusal) => write!(f, "refused: {refusal:?}"),
            Self::Unknown => f.write_str("outcome unknown"),
        }
    }
}

impl fmt::Display for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Created | Self::Closed | Self::Redacted | Self::Uploaded | Self::Tailing => {
                write!(f, "{self:?}")
            }
            Self::Appended(ack) => {
                write!(f, "seq {} time {}", ack.seq, ack.time)?;
                f.write_str(if ack.replayed { " replayed" } else { "" })?;
                f.write_str(if ack.erased { " ERASED" } else { "" })
            }
            Self::Edited(edited) => {
                write!(f, "edit {}", edited.number)?;
                f.write_str(if edited.replayed { " replayed" } else { "" })
            }
            Self::Downloaded(row) => write!(f, "the file of {row}"),
            Self::Page(page) => page.fmt(f),
            Self::Erasure(erasure) => erasure.fmt(f),
        }
    }
}

impl fmt::Display for Page {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "from {}:", self.from)?;
        let shown = self.rows.len().min(ROWS_SHOWN);
        let first = shown.div_ceil(2);
        let last = shown / 2;
        let show =
            |f: &mut fmt::Formatter<'_>, rows: &[Row]| rows.iter().try_for_each(|row| write!(f, " {row}"));
        show(f, &self.rows[..first])?;
        if self.rows.len() > shown {
            write!(f, " ({} more)", self.rows.len() - shown)?;
        }
        show(f, &self.rows[self.rows.len() - last..])?;
        f.write_str(if self.end { ", the end" } else { ", and more" })
    }
}

impl fmt::Display for Row {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.content {
            Content::Text(text) => write!(f, "{}={text}", self.seq),
            Content::Edited(number, text) => write!(f, "{}={text} (edit {number})", self.seq),
            Content::Redacted => write!(f, "{}=REDACTED", self.seq),
            Content::Erased => write!(f, "{}=ERASED", self.seq),
        }
    }
}

impl fmt::Display for TailEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Message(row) => row.fmt(f),
            Self::Changed(row) => write!(f, "changed {row}"),
            Self::Erased | Self::Closed => write!(f, "{self:?}"),
        }
    }
}

impl fmt::Display for Erasure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {:?}", self.id, self.step)?;
        match self.missing {
            0 => Ok(()),
            missing => write!(f, ", {missing} missing"),
        }
    }
}
