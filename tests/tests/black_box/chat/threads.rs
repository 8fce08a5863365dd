//! Replies and annotations, as described in docs/guide/threads.md.

use std::fs;

use eunoe_tests::cluster::{Cluster, Setup};

use crate::common::scenario::string;
use crate::common::tenant::Tenant;
use crate::common::threads::{shown, write};

async fn start() -> Cluster {
    let cluster = Cluster::start_with(Setup {
        nodes: 1,
        ..Setup::default()
    })
    .await;
    cluster.until_newest_version(1).await;
    cluster
}

#[tokio::test(flavor = "multi_thread")]
async fn both_exports_and_the_import_carry_parents_and_annotations() {
    let cluster = start().await;
    let source = &Tenant::new(&cluster, "source");
    source
        .run("conversation create --ref t --visitor anna --agent ida")
        .await;
    for text in ["gone", "kept"] {
        let root = write(source, &format!("append --from visitor --text {text}")).await;
        write(
            source,
            &format!("append --from agent --text re-{text} --parent {root}"),
        )
        .await;
        write(
            source,
            &format!("annotate --message-id {root} --from agent --name pin --value <b>"),
        )
        .await;
    }
    source.run("redact --ref t --seq 1 --reason other").await;
    let closed = source.run("conversation close --ref t").await["close_time_ms"].take();
    for change in [
        "--name vote --value up",
        "--name vote --take-back",
        "--name stars --value 5",
    ] {
        write(source, &format!("annotate --seq 5 --from visitor {change}")).await;
    }
    let copy = source.export("anna", "copy", "").await;
    let kept = string(&source.lines("read --ref t").await[3], "id");
    assert_eq!(
        copy.matches(&format!(r#""parent_message_id":"{kept}""#)).count(),
        2
    );
    assert!(copy.contains(r#""annotation":{"name":"vote","value":"up"}"#));
    let page = fs::read_to_string(cluster.dir().join("source-copy/index.html")).unwrap();
    assert!(page.contains("(taken back)") && page.contains("&lt;b&gt;") && page.contains("Replies to <a"));

    // The redaction has taken the only annotation whose parent the file lacks.
    assert_eq!(
        source.run("export -o all.jsonl").await["left_out"]["annotations"],
        0
    );
    let target = &Tenant::new(&cluster, "target");
    for _ in 0..2 {
        target.run("import all.jsonl").await;
        assert_eq!(shown(target, "--roots").await, ["re-gone", "kept +1 ida:pin=<b>"]);
    }
    let root = string(&target.run("read --ref t --roots").await, "id");
    assert_eq!(
        shown(target, &format!("--thread {root}")).await,
        ["re-kept anna:stars=5"]
    );
    assert_eq!(
        target.run("conversation show --ref t").await["close_time_ms"],
        closed
    );

    let without = &Tenant::new(&cluster, "without");
    without
        .run(&format!(
            "import all.jsonl --erased {}",
            without.write("erased.txt", "ida")
        ))
        .await;
    assert_eq!(shown(without, "--roots").await, ["re-gone", "kept +1"]);
}
