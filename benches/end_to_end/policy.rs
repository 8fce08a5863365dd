//! Counts the instructions that a node executes for an append and for a page, with and without a policy, and
//! fails if a policy adds more than 5%. One node runs under Callgrind, and its tenants take turns.

use std::error::Error;

use eunoe_benches::cases::{self, PAGE, PURPOSE};
use eunoe_benches::consent::{OTHER_PURPOSE, consent, put_policy};
use eunoe_benches::node::{NodeProcess, SingleNode};
use eunoe_benches::record::Record;
use eunoe_benches::{median, range, setting};
use eunoe_client::types::{ContentState, LegalBasis, Participant, ParticipantKind};
use eunoe_client::{Client, MessageQuery, input};
use serde_json::json;

/// The highest accepted cost, as a multiple of the cost without a policy.
const RATIO_MAX: f64 = 1.05;
const ROUNDS: usize = 7;
/// Calls per tenant and round.
const CALLS: usize = 100;
const PERSON: &str = "visitor/1";

/// The tenants, with the legal basis of the measured purpose. The first is the baseline. The second equals
/// it, so its ratio shows the noise.
const TENANTS: [(&str, Option<LegalBasis>); 4] = [
    ("baseline", None),
    ("control", None),
    ("contract", Some(LegalBasis::Contract)),
    ("consent", Some(LegalBasis::Consent)),
];

#[derive(Clone, Copy)]
enum Call {
    Append,
    Page,
}

struct Tenant {
    client: Client,
    /// The conversation that is appended to.
    written: String,
    /// A conversation with exactly one page.
    read: String,
}

/// Measures both calls.
pub(crate) async fn run(record: &mut Record) -> Result<(), Box<dyn Error>> {
    let node = SingleNode::create("").await;
    let mut process = node.start_counted().await?;
    let mut tenants = Vec::new();
    for (name, basis) in TENANTS {
        tenants.push(Tenant::create(&process, name, basis).await?);
    }
    let mut figures = Vec::new();
    let mut is_within_limit = true;
    print(
        "\n| call | tenant | instructions | × baseline | lowest and highest round |\n|---|---|--:|--:|--:|",
    );
    for (label, call) in [("page", Call::Page), ("append", Call::Append)] {
        let counts = measure(&mut process, &tenants, call).await?;
        for ((name, basis), own) in TENANTS.into_iter().zip(&counts) {
            let ratios: Vec<f64> = own.iter().zip(&counts[0]).map(|(own, base)| own / base).collect();
            let (lowest, highest) = range(&ratios);
            let instructions = median(own.clone());
            let ratio = median(ratios);
            print(&format!(
                "| {label} | {name} | {instructions:.0} | {ratio:.3} | {lowest:.3} to {highest:.3} |"
            ));
            figures
                .push(json!({"call": label, "tenant": name, "instructions": instructions, "ratio": ratio}));
            is_within_limit &= instructions > 0.0 && (basis.is_none() || ratio <= RATIO_MAX);
        }
    }
    record.add("policy", figures.into())?;
    if !is_within_limit {
        return Err(format!("a call with a policy costs more than {RATIO_MAX} times the baseline").into());
    }
    Ok(())
}

/// Returns the instructions per call for each tenant and round, without the node's idle work.
async fn measure(
    process: &mut NodeProcess<'_>,
    tenants: &[Tenant],
    call: Call,
) -> Result<Vec<Vec<f64>>, Box<dyn Error>> {
    let calls = setting("EUNOE_BENCH_CALLS", CALLS).max(1);
    // Fills the caches, and makes Valgrind translate the code.
    for tenant in tenants {
        tenant.repeat(call, 10).await?;
    }
    let mut counts = vec![Vec::new(); tenants.len()];
    for round in 0..setting("EUNOE_BENCH_ROUNDS", ROUNDS).max(1) {
        let idle_rate = process.idle_rate().await?;
        // The order rotates, so that no tenant always runs on the largest state.
        for turn in (0..tenants.len()).map(|turn| (turn + round) % tenants.len()) {
            let work = tenants[turn].repeat(call, calls);
            counts[turn].push(process.instructions_of(idle_rate, work).await? / calls as f64);
        }
    }
    Ok(counts)
}

fn person() -> Participant {
    input::participant(ParticipantKind::Visitor, PERSON)
}

impl Tenant {
    async fn create(
        process: &NodeProcess<'_>,
        name: &str,
        basis: Option<LegalBasis>,
    ) -> Result<Self, Box<dyn Error>> {
        let client = process.client("platform", name).await?;
        if let Some(basis) = basis {
            put_policy(&process.client("dpo", name).await?, basis).await?;
            consent(&client, PERSON, OTHER_PURPOSE).await?;
            if basis == LegalBasis::Consent {
                consent(&client, PERSON, PURPOSE).await?;
            }
        }
        let request = input::support("written", person(), PURPOSE);
        let written = client.create_conversation(request).await?.conversation.id;
        let request = input::support("read", person(), PURPOSE);
        let read = client.create_conversation(request).await?.conversation.id;
        cases::write(
            &client,
            &read,
            person(),
            &cases::text(0),
            PAGE.unsigned_abs().into(),
        )
        .await?;
        Ok(Self {
            client,
            written,
            read,
        })
    }

    /// Makes one call after another, so that the node batches nothing.
    async fn repeat(&self, call: Call, times: usize) -> Result<(), Box<dyn Error>> {
        for number in 0..times as u64 {
            match call {
                Call::Append => {
                    let message = input::text_message(&self.written, person(), PURPOSE, cases::text(number));
                    self.client.append(message).await?;
                }
                Call::Page => self.page().await?,
            }
        }
        Ok(())
    }

    async fn page(&self) -> Result<(), Box<dyn Error>> {
        let mut query = MessageQuery::all(input::by_id(&self.read), PURPOSE);
        query.page_size = PAGE;
        let page = self.client.list_messages(query).next_page().await?;
        let messages = page.map(|page| page.messages).unwrap_or_default();
        // A withheld message is not decrypted, and would make the policy look cheap.
        let served = messages.iter().filter(|it| it.state() == ContentState::Ok);
        if i32::try_from(served.count())? != PAGE {
            return Err("a page lacks readable messages".into());
        }
        Ok(())
    }
}

#[expect(clippy::print_stdout, reason = "the program's purpose is to print the table")]
pub(crate) fn print(line: &str) {
    println!("{line}");
}
