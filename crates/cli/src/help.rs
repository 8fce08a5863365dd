//! The top-level help, which groups the commands by reader. Clap has no headings for subcommands.

use clap::{Command, CommandFactory as _};

use crate::args::Arguments;

/// Each reader, with the names of their commands.
const GROUPS: [(&str, &str); 5] = [
    (
        "platform engineers",
        "dev conversation append annotate read edit redact attach tail inbox relay search import export notice consent",
    ),
    (
        "data protection officers",
        "policy subject case hold erasure tenant move retention recipient breach document ropa evidence",
    ),
    ("auditors", "audit verify residency witness"),
    ("operators and SREs", "setup cluster kubernetes"),
    ("everyone", "doctor console completions help"),
];

/// Clap adds the command `help` only when it parses.
const HELP_ABOUT: &str = "Print this message or the help of the given subcommand(s)";

/// Returns the command line with the grouped list in place of clap's. Its subcommands are hidden, so it is
/// not suitable for generating completions.
pub(crate) fn command() -> Command {
    let command = Arguments::command();
    let list = command_list(&command);
    command
        .mut_subcommands(|subcommand| subcommand.hide(true))
        .override_usage("eunoe [OPTIONS] <COMMAND>")
        .help_template(format!(
            "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{list}{{all-args}}"
        ))
}

fn command_list(command: &Command) -> String {
    let styles = command.get_styles();
    let header = styles.get_header();
    let literal = styles.get_literal();
    let lengths = command
        .get_subcommands()
        .map(|subcommand| subcommand.get_name().len());
    let width = lengths.max().unwrap_or_default();
    let mut list = String::new();
    for (readers, names) in GROUPS {
        list += &format!("{header}Commands for {readers}:{header:#}\n");
        for name in names.split(' ') {
            let about = command.find_subcommand(name).and_then(Command::get_about);
            let about = about.map_or_else(|| HELP_ABOUT.to_owned(), ToString::to_string);
            list += &format!("  {literal}{name:width$}{literal:#}  {about}\n");
        }
        list.push('\n');
    }
    list
}

#[cfg(test)]
mod tests {
    use super::*;

    fn help(line: &str) -> String {
        let error = command().try_get_matches_from(line.split(' ')).unwrap_err();
        error.to_string()
    }

    #[test]
    fn every_command_is_in_exactly_one_group() {
        let mut grouped: Vec<&str> = GROUPS.iter().flat_map(|(_, names)| names.split(' ')).collect();
        let command = Arguments::command();
        let mut all: Vec<&str> = command.get_subcommands().map(Command::get_name).collect();
        all.push("help");
        grouped.sort_unstable();
        all.sort_unstable();
        assert_eq!(grouped, all);
    }

    #[test]
    fn only_the_top_level_help_is_grouped() {
        for line in ["eunoe -h", "eunoe --help", "eunoe help"] {
            let text = help(line);
            for part in [
                "Usage: eunoe [OPTIONS] <COMMAND>\n\nCommands for platform engineers:\n  dev           Run a",
                "\n\nCommands for auditors:\n  audit ",
                "\n\nOptions:\n",
                "\n\nGlobal options:\n",
            ] {
                assert!(text.contains(part), "{part}: {text}");
            }
            assert!(!text.contains("Commands:"), "{text}");
        }
        let text = help("eunoe audit -h");
        assert!(
            text.contains("Commands:\n") && !text.contains("Commands for"),
            "{text}"
        );
    }
}
