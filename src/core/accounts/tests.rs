//! Tokens are accepted only while they and their users exist, and the audit log keeps its latest entries.

use super::*;
use crate::access::Scope;
use crate::access::Secret;
use crate::access::{Need, Visibility};
use crate::claim::UserId;
use crate::records::Records;
use crate::records::TableId;
use crate::records::Write;
use crate::setting::Setting;
use crate::table::Rows;

fn write(rows: &mut Rows<Setting>, table: TableId, writes: &[Write]) {
    for (key, row) in Records(rows).plan(table, writes).unwrap() {
        match row {
            Some(row) => rows.insert(key, row),
            None => rows.remove(&key),
        };
    }
}

fn add_user(rows: &mut Rows<Setting>, name: &str) -> Result<UserId, NotAdded> {
    let (user, writes) = Accounts(Records(rows)).add_user(name.into(), Quota::default(), 0)?;
    write(rows, TableId::ACCOUNTS, &writes);
    Ok(user.id)
}

#[test]
fn a_token_works_until_it_expires_or_its_user_is_removed() {
    let (mut rows, secret) = (Rows::<Setting>::default(), Secret([7; 32]));
    let user = add_user(&mut rows, "alice").unwrap();
    let token = ApiToken {
        name: "laptop".into(),
        hash: secret.hash(),
        user: Some(user),
        scopes: [Scope::Pin].into(),
        created_ms: 0,
        expires_ms: Some(100),
    };
    let writes = Accounts(Records(&rows)).add_token(&token).unwrap();
    write(&mut rows, TableId::ACCOUNTS, &writes);
    let accounts = Accounts(Records(&rows));
    let bearer = accounts.verify(&Secret::parse(secret.reveal().as_bytes()).unwrap(), 99).unwrap();
    assert_eq!(bearer.visibility(), Visibility::Only(user));
    let met = [Need::Read, Need::Pin, Need::Files, Need::Local].map(|need| bearer.meets(need));
    assert_eq!(met, [true, true, false, false]);
    assert_eq!(accounts.verify(&secret, 100), Err(Invalid::Expired));
    assert_eq!(accounts.verify(&Secret(secret.hash()), 0), Err(Invalid::Unknown));

    write(&mut rows, TableId::ACCOUNTS, &[remove_user(user)]);
    assert_eq!(Accounts(Records(&rows)).verify(&secret, 0), Err(Invalid::Unknown));
    assert_ne!(add_user(&mut rows, "alice").unwrap(), user, "a number is never reused");
    assert_eq!(add_user(&mut rows, "alice"), Err(NotAdded::Taken("alice".into())));
    assert_eq!(add_user(&mut rows, "a/b"), Err(NotAdded::Name));
}

#[test]
fn the_audit_log_drops_its_oldest_entries() {
    let mut rows = Rows::<Setting>::default();
    for at_ms in 0..log::ENTRIES_MAX as u64 + 5 {
        let (operation, request) = (String::new(), String::new());
        let entry = log::AuditEntry {
            at_ms,
            node: None,
            user: None,
            token: None,
            operation,
            request,
            unconfirmed: false,
        };
        let writes = log::append(Records(&rows), serde_json::to_vec(&entry).unwrap().into());
        write(&mut rows, TableId::AUDIT, &writes);
    }
    let times: Vec<u64> = log::entries(Records(&rows)).unwrap().iter().map(|it| it.at_ms).collect();
    assert_eq!(times, (5..log::ENTRIES_MAX as u64 + 5).collect::<Vec<_>>());
}
