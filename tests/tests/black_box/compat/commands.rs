//! This build accepts every command and flag of the last release's help, from which its reference is generated.

use std::collections::BTreeMap;
use std::path::Path;

use eunoe_tests::cluster::programs;
use tokio::process::Command;

use super::{BASELINE, stdout_of};

/// The flags of each command. The program itself is the empty command.
type Commands = BTreeMap<String, Vec<String>>;

/// Asks for the help of a command, which therefore does not run.
fn help_command(program: &Path, line: &str) -> Command {
    let mut command = Command::new(program);
    command.args(line.split_whitespace()).arg("-h");
    command
}

/// The names under every heading that starts with "Commands".
fn listed_commands(help: &str) -> Vec<&str> {
    let mut names: Vec<&str> = Vec::new();
    let mut is_in_list = false;
    for line in help.lines() {
        match line.strip_prefix("  ") {
            Some(entry) if is_in_list => names.extend(entry.split(' ').next()),
            Some(_) => {}
            None => is_in_list = line.starts_with("Commands") && line.ends_with(':'),
        }
    }
    // Continuation lines are indented further, and give an empty name.
    names.retain(|name| !matches!(*name, "" | "help"));
    names
}

fn listed_flags(help: &str) -> Vec<String> {
    help.lines()
        .filter(|line| line.starts_with("  -") || line.starts_with("      --"))
        .flat_map(|line| line.split_whitespace().take_while(|word| word.starts_with('-')))
        .map(|flag| flag.trim_end_matches(',').to_owned())
        .collect()
}

/// Walks the help of a program.
async fn commands_of(program: &Path) -> Commands {
    let mut found = Commands::new();
    let mut pending = vec![String::new()];
    while let Some(command) = pending.pop() {
        let help = stdout_of(&mut help_command(program, &command)).await;
        for name in listed_commands(&help) {
            pending.push(format!("{command} {name}").trim_start().to_owned());
        }
        found.insert(command, listed_flags(&help));
    }
    found
}

/// The commands and flags that a program's parser does not know.
async fn unknown_to(program: &Path, commands: &Commands) -> Vec<String> {
    let mut unknown = Vec::new();
    for (command, flags) in commands {
        let help = help_command(program, command).output().await.unwrap();
        if !help.status.success() {
            unknown.push(command.clone());
            continue;
        }
        let listed = listed_flags(&String::from_utf8_lossy(&help.stdout));
        for flag in flags {
            if listed.contains(flag) {
                continue;
            }
            // With `=`, the flag cannot take `-h` as its value. A known flag may still reject the value.
            let line = format!("{command} {flag}=1");
            let probe = help_command(program, &line).output().await.unwrap();
            if String::from_utf8_lossy(&probe.stderr).contains(&format!("unexpected argument '{flag}'")) {
                unknown.push(format!("{command} {flag}"));
            }
        }
    }
    unknown
}

/// Whether a line of the newest release notes says that a command, or its flag, is gone.
fn is_announced(line: &str) -> bool {
    let (command, flag) = line.split_at(line.find(" -").unwrap_or(line.len()));
    let shown = [format!(" {command}`"), format!("{}`", flag.trim())];
    let changelog = std::fs::read_to_string(eunoe_tests::workspace_root().join("CHANGELOG.md")).unwrap();
    let newest = changelog.split("\n## ").nth(1).unwrap();
    newest
        .lines()
        .any(|note| note.contains(" gone") && shown.iter().all(|name| note.contains(name)))
}

#[tokio::test]
#[ignore = "for make compat"]
async fn every_released_command_and_flag_exists() {
    for (name, current, command, flag) in [
        ("eunoe", programs::eunoe(), "verify receipt", "--ticket"),
        ("eunoed", programs::eunoed(), "restore", "--data"),
    ] {
        let released = commands_of(&BASELINE.program(name)).await;
        assert!(
            released[command].iter().any(|found| found == flag),
            "{released:?}"
        );
        let mut lost = unknown_to(&current, &released).await;
        lost.retain(|line| !is_announced(line));
        assert!(lost.is_empty(), "the released {name} has {lost:?}");
    }
}

#[tokio::test]
#[ignore = "for make compat"]
async fn made_up_commands_and_flags_are_detected() {
    // `--assignee` is an alias, so only the parser knows it.
    let flags = ["--assignee", "--clear", "--made-up", "-Z"].map(String::from);
    let commands = Commands::from([
        ("conversation assign".to_owned(), flags.to_vec()),
        ("conversation made-up".to_owned(), Vec::new()),
        ("made-up".to_owned(), Vec::new()),
    ]);
    assert_eq!(
        unknown_to(&programs::eunoe(), &commands).await,
        [
            "conversation assign --made-up",
            "conversation assign -Z",
            "conversation made-up",
            "made-up",
        ]
    );
    for line in ["relay --made-up", "read --all-changes", "made-up"] {
        assert!(!is_announced(line), "{line}");
    }
}
