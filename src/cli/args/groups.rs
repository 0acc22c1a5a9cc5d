//! The list of commands in `--help`, by purpose.

use clap::Command;

/// A test checks that each command is here once.
pub(super) const GROUPS: [(&str, &str); 8] = [
    ("Run a node", "init up stop config demo import"),
    ("Add and read content", "add get cat ls mount files pin index task"),
    ("Publish", "publish site share name key deny"),
    ("Manage the cluster", "context node role cluster remote user private api whoami"),
    ("Monitor", "status top dashboard doctor alerts events audit actors"),
    ("IPFS network", "id swarm routing bitswap pubsub"),
    ("Blocks and storage", "dag block refs store cache"),
    ("Other", "call version completions man help"),
];

/// clap has no headings for subcommands, so the list is part of the template.
pub(super) fn grouped(command: Command) -> Command {
    let (header, literal) =
        (*command.get_styles().get_header(), *command.get_styles().get_literal());
    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    for (heading, names) in GROUPS {
        template += &format!("\n{header}{heading}:{header:#}\n");
        for inner in names.split(' ').filter_map(|name| command.find_subcommand(name)) {
            let about = inner.get_about().cloned().unwrap_or_default();
            template += &format!("  {literal}{:<12}{literal:#} {about}\n", inner.get_name());
        }
    }
    command.help_template(format!(
        "{template}\n{header}Global options:{header:#}\n{{options}}{{after-help}}"
    ))
}
