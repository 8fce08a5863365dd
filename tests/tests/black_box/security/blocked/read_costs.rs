//! Ten times the unrelated data makes no background job and no call of a DPO read more rows. A new job fails here until
//! it has a row in [`JOBS`]. A new call is tested without one.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::Duration;

use eunoe_tests::cluster::{Setup, instrumented};
use futures::{StreamExt as _, stream};
use prost_reflect::MethodDescriptor;
use tokio::time::sleep;

use super::calls::{Credential, Node, Protocol};
use super::person::Person;
use super::requests::{Fill, Form};
use super::states::State;

/// The unrelated people of each of two tenants, at first.
const PEOPLE: usize = 40;
/// The time within which the jobs notice a new day.
const SETTLE: Duration = Duration::from_secs(3);
/// The longest interval of a job in this test, and a second.
const WINDOW: Duration = Duration::from_secs(11);

/// The jobs that read only what is due, by module and function.
const JOBS: &str = "\
    LocalReplicas::follow LocalReplicas::follow_table addresses::follow_configuration audit_trail::anchor audit_trail::trust \
    balancer::balance bootstrap::bootstrap_realm cluster::history custodian::destroy_old_roots custodian::sweep_keyring \
    disk::probe_others disk::watch drain::step_down_while_suspended driver::drive egress::report_egress \
    expiry::expire_periodically first_share_keys::record flush::run index::run jobs::run keeper::keep_time \
    key_registration::register latency::measure lease::enforce_expiry lease::keep_renewed load::sample \
    members::follow_table node::unseal_unless_rolled_back obsolete_tables::free placement::follow_members presence::run \
    purge::purge readiness::watch recommended::apply reload::poll_files removed::watch \
    report::report_destination resume::resume_changes screen::run send::announce_quarantines \
    send::report_findings services::report_health split::follow_table probe::probe_voters \
    steering::steer_leaders tasks::report tls_key::follow_keys upload_gc::drop_stale_uploads \
    lost_vaults::decommission vault_copies::report verify::verify_attempts version::reach";

/// The jobs and calls whose cost grows, and why (docs/design/scale.md#what-reads-everything).
const GROWING: [(&str, &str); 7] = [
    ("scrub::scrub", "it verifies every row"),
    ("compaction::compact", "a purge rewrites the state"),
    ("tasks::measure", "it measures what each tenant stores"),
    ("build::run", "it builds the search index"),
    (
        "publisher::publish",
        "its proof reads up to 255 hashes for each level of tiles",
    ),
    ("GetInventory", "it counts all records"),
    (
        "GetEvidencePack",
        "each proof reads up to 255 hashes for each level of tiles",
    ),
];

fn may_grow(name: &str) -> bool {
    GROWING.iter().any(|(growing, _)| *growing == name)
}

/// Whether a count is the same, apart from the rounds of jobs and the few records that the test adds.
fn is_bounded(before: u64, after: u64) -> bool {
    after <= before + before / 4 + 100
}

struct World {
    node: Node,
    failpoints: PathBuf,
    socket: PathBuf,
    /// The number of the next person.
    next: usize,
    /// The number and ids of a person whom no call has changed.
    unchanged: Option<(usize, Vec<(&'static str, String)>)>,
}

/// Returns the rows that each job has read. Calls and `apply` are under `-`.
fn read_rows(socket: &Path) -> BTreeMap<String, u64> {
    let mut jobs = BTreeMap::new();
    for (name, rows) in instrumented::read_rows(socket) {
        let own = name.find("eunoe_").map_or(&name[..], |at| &name[at..]);
        let path = Vec::from_iter(own.split(['{', '<']).next().unwrap().split_terminator("::"));
        *jobs
            .entry(path[path.len().saturating_sub(2)..].join("::"))
            .or_default() += rows;
    }
    jobs
}

impl World {
    fn numbers(&mut self, count: usize) -> Range<usize> {
        self.next += count;
        self.next - count..self.next
    }

    /// Adds people with a consent, a held conversation, a message, an attribute and entries in the ledger.
    async fn add_people(&mut self, count: usize) {
        let numbers = self.numbers(count);
        let staff = || Fill::text("staff");
        for state in [State::Unblocked, State::Outsider] {
            let first = Person::without_data(&self.node, state, 0);
            first.run("PutProcessingPolicy", &[]).await;
            let add = async |number| {
                let mut person = Person::without_data(&self.node, state, 2 * number);
                let id = person.run("CreateConversation", &[]).await.text("id");
                person.ids.push(("conversation_id", id));
                person.run("AssignConversation", &[("assignee", staff())]).await;
                for method in [
                    "RecordNoticeShown",
                    "RecordConsent",
                    "AppendMessage",
                    "SetAttributes",
                    "ListMessages",
                ] {
                    person.run(method, &[]).await;
                }
            };
            stream::iter(numbers.clone()).for_each_concurrent(16, add).await;
            first.run("PlaceHold", &[("subject", staff())]).await;
            first.attempt("ListAccesses", &[("subject", staff())]).await;
        }
    }

    /// Lets days pass, and waits until the jobs that this starts have finished.
    async fn pass_days(&mut self, days: u32, at_least: Duration) {
        self.node.days_ahead += days;
        self.unchanged = None;
        instrumented::set_clocks_ahead(&self.failpoints, self.node.days_ahead);
        sleep(at_least).await;
        let mut last = 0;
        loop {
            let rows = read_rows(&self.socket)["jobs::run"];
            if rows < last + 50 {
                return;
            }
            last = rows;
            sleep(Duration::from_secs(1)).await;
        }
    }

    /// Returns what each job reads on a day without calls, after the earlier work is done.
    async fn rows_of_jobs(&mut self) -> BTreeMap<String, u64> {
        self.pass_days(3, SETTLE).await;
        let before = read_rows(&self.socket);
        self.pass_days(1, WINDOW).await;
        let mut jobs = read_rows(&self.socket);
        jobs.iter_mut()
            .for_each(|(job, rows)| *rows -= before.get(job).unwrap_or(&0));
        jobs
    }

    /// Returns what a call about a new person reads, unless a DPO may not make it.
    async fn rows_of_call(&mut self, method: &MethodDescriptor) -> Option<u64> {
        let number = self.numbers(1).start;
        let state = State::Unblocked;
        let dpo = Credential::new(&state.tenant(), "dpo", "officer");
        let call = async |person| Box::pin(self.node.call(person, method, &dpo, Form::Full, false)).await;
        let unknown = Person::without_data(&self.node, state, 2 * number);
        let refusal = call(&unknown).await.error;
        if refusal.is_some_and(|error| error.contains("needs the role"))
            || super::MAY_FAIL.iter().any(|(name, _)| *name == method.name())
        {
            return None;
        }
        let needs_case = ["CreatePrivacyLink", "ExportSubject"].contains(&method.name());
        let needs_more = Person::needs_more(method) || needs_case;
        let (number, ids) = match self.unchanged.take_if(|_| !needs_more) {
            Some(unchanged) => unchanged,
            None => {
                let number = number + 1_000_000;
                (
                    number,
                    Box::pin(Person::create(&self.node, state, number, method))
                        .await
                        .ids,
                )
            }
        };
        let mut person = Person::without_data(&self.node, state, 2 * number);
        person.ids = ids;
        if needs_case {
            let case = person.run("OpenCase", &[]).await.text("id");
            person.ids.push(("case_id", case));
            person.run("ConfirmIdentity", &[]).await;
        }
        let before = read_rows(&self.socket)["-"];
        let response = call(&person).await;
        let rows = read_rows(&self.socket)["-"] - before;
        assert_eq!(response.error, None, "{}", method.name());
        if !needs_more && ["Get", "List"].iter().any(|it| method.name().starts_with(it)) {
            self.unchanged = Some((number, person.ids.clone()));
        }
        Some(rows)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn ten_times_the_data_makes_no_job_and_no_dpo_call_read_more_rows() {
    let dir = tempfile::tempdir().unwrap();
    let failpoints = dir.path().to_owned();
    let socket = dir.path().join("read-rows");
    let setup = Setup {
        eunoed: instrumented::eunoed(),
        environment: vec![
            (instrumented::FAILPOINTS, failpoints.clone()),
            (instrumented::READ_ROWS, socket.clone()),
        ],
        limits: "uploads_kept_s = 10",
        ..Setup::default()
    };
    let (_cluster, node, _keys) = super::start_with(Protocol::Grpc, setup).await;
    let mut world = World {
        node,
        failpoints,
        socket,
        next: 1,
        unchanged: None,
    };
    world.add_people(PEOPLE).await;
    world.pass_days(3, SETTLE).await;
    let mut calls = Vec::new();
    for method in world
        .node
        .methods()
        .to_vec()
        .into_iter()
        .filter(|it| !super::is_of_move(it))
    {
        calls.extend(world.rows_of_call(&method).await.map(|rows| (method, rows)));
    }
    assert!(calls.iter().any(|(method, _)| method.name() == "RequestErasure"));
    let jobs = world.rows_of_jobs().await;

    world.add_people(9 * PEOPLE).await;
    let mut later = world.rows_of_jobs().await;
    let mut failures = Vec::new();
    let has_grown = |(job, after): &(&String, &u64)| {
        !is_bounded(jobs.get(*job).copied().unwrap_or_default(), **after) && !may_grow(job)
    };
    if later.iter().any(|job| has_grown(&job)) {
        // On a busy machine, the work on the new people may have lasted into that day.
        later = world.rows_of_jobs().await;
    }
    for (job, after) in later.iter().filter(has_grown) {
        failures.push(format!("{job} reads {after} rows instead of {:?}", jobs.get(job)));
    }
    for (method, before) in calls.iter().filter(|(it, _)| !may_grow(it.name())) {
        // Commands of earlier calls may be applied meanwhile, and an index may have to catch up.
        let mut after = u64::MAX;
        for _ in 0..3 {
            if !is_bounded(*before, after) {
                after = after.min(world.rows_of_call(method).await.unwrap());
            }
        }
        if !is_bounded(*before, after) {
            failures.push(format!(
                "{} reads {after} rows instead of {before}",
                method.name()
            ));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    let growing = GROWING
        .iter()
        .map(|(name, _)| *name)
        .filter(|it| it.contains("::"));
    let listed = BTreeSet::from_iter(JOBS.split(' ').chain(growing).chain(["-"]));
    assert_eq!(BTreeSet::from_iter(later.keys().map(String::as_str)), listed);
}
