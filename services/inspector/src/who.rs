//! The caller of a request and their permissions.

use crate::store::people::Person;
use crate::store::tokens::TokenRow;
use hooks_core::token::ADMIN_SCOPE;
use std::net::IpAddr;
use uuid::Uuid;

/// With this scope, a token acts as its owner: it sees the same sources and can change the account.
pub const ACCOUNT_SCOPE: &str = "account";

/// A signed-in browser.
#[derive(Debug, Clone)]
pub struct Browser {
    pub session_id: Uuid,
    /// The CSRF token that every changing request must repeat.
    pub csrf: String,
}

/// The caller of a request. The default is an anonymous caller.
#[derive(Debug, Clone, Default)]
pub struct Who {
    /// The signed-in user or the token's owner. Never deactivated.
    pub person: Option<Person>,
    pub browser: Option<Browser>,
    pub token: Option<TokenRow>,
}

/// The sources that a caller may see.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VisibleSources {
    All,
    Only(Vec<String>),
}

impl VisibleSources {
    pub fn covers(&self, source: &str) -> bool {
        match self {
            VisibleSources::All => true,
            VisibleSources::Only(sources) => sources.iter().any(|known| known == source),
        }
    }
}

impl Who {
    pub fn is_anonymous(&self) -> bool {
        self.person.is_none() && self.token.is_none()
    }

    /// A token needs the scope `admin`. If it has an owner, the owner must be an administrator now.
    pub fn is_admin(&self) -> bool {
        let person_is = self.person.as_ref().is_some_and(Person::is_admin);
        match &self.token {
            Some(token) => token.has_scope(ADMIN_SCOPE) && (token.owner_id.is_none() || person_is),
            None => person_is,
        }
    }

    /// Whether the caller is a signed-in browser or a personal token with the scope `account`.
    pub fn acts_as_person(&self) -> bool {
        match &self.token {
            Some(token) => self.person.is_some() && token.is_pat() && token.has_scope(ACCOUNT_SCOPE),
            None => self.person.is_some(),
        }
    }

    /// Whether the caller may read anything. Listener tokens read from the subscribe service, not here.
    pub fn may_read(&self) -> bool {
        let Some(token) = &self.token else { return self.person.is_some() };
        self.is_admin() || token.is_pat() && token.scopes.iter().any(|scope| scope != ADMIN_SCOPE)
    }

    /// The sources that the caller may see. A token never sees more than its owner.
    pub fn sight(&self) -> VisibleSources {
        if self.is_admin() {
            return VisibleSources::All;
        }
        let Some(token) = &self.token else { return self.person_sight() };
        if token.has_scope(ACCOUNT_SCOPE) && self.person.is_some() {
            return self.person_sight();
        }
        let owned = token.owner_id.map(|_| self.person_sight());
        let named = token.scopes.iter().filter(|scope| !is_special(scope));
        VisibleSources::Only(
            named.filter(|scope| owned.as_ref().is_none_or(|s| s.covers(scope))).cloned().collect(),
        )
    }

    fn person_sight(&self) -> VisibleSources {
        match &self.person {
            Some(person) if person.is_admin() => VisibleSources::All,
            Some(person) => VisibleSources::Only(person.scopes.clone()),
            None => VisibleSources::Only(Vec::new()),
        }
    }

    pub fn person_id(&self) -> Option<Uuid> {
        self.person.as_ref().map(|person| person.id)
    }

    /// The caller's name in the audit log.
    pub fn label(&self) -> String {
        match (&self.person, &self.token) {
            (Some(person), _) => person.email.clone(),
            (None, Some(token)) => format!("token {}", token.name),
            (None, None) => "anonymous".to_owned(),
        }
    }
}

/// Whether a scope is not the name of a source.
pub fn is_special(scope: &str) -> bool {
    scope == ADMIN_SCOPE || scope == ACCOUNT_SCOPE
}

/// Where a request came from, for the audit log.
#[derive(Debug, Clone, Default)]
pub struct Origin {
    pub address: Option<IpAddr>,
    pub user_agent: String,
    pub request_id: String,
}

#[cfg(test)]
mod tests {
    use super::*;
    use time::OffsetDateTime;

    fn person(role: &str, scopes: &[&str]) -> Person {
        Person {
            id: Uuid::new_v4(),
            email: "a@example.com".into(),
            name: "A".into(),
            role: role.into(),
            scopes: scopes.iter().map(|s| (*s).to_owned()).collect(),
            created_at: OffsetDateTime::UNIX_EPOCH,
            deactivated_at: None,
        }
    }

    fn token(kind: &str, scopes: &[&str], owner: Option<&Person>) -> Who {
        let row = TokenRow {
            id: Uuid::new_v4(),
            name: "t".into(),
            kind: kind.into(),
            scopes: scopes.iter().map(|s| (*s).to_owned()).collect(),
            owner_id: owner.map(|p| p.id),
            ephemeral: false,
            created_at: OffsetDateTime::UNIX_EPOCH,
            expires_at: None,
            revoked_at: None,
            last_used_at: None,
        };
        Who { person: owner.cloned(), browser: None, token: Some(row) }
    }

    #[test]
    fn token_never_has_more_permissions_than_its_owner() {
        let member = person("member", &["a"]);
        assert!(!token("pat", &["admin"], Some(&member)).is_admin());
        assert_eq!(token("pat", &["a", "b"], Some(&member)).sight(), VisibleSources::Only(vec!["a".into()]));
        assert!(token("pat", &["admin"], None).is_admin());
        assert!(token("listener", &["admin"], None).is_admin());
    }

    #[test]
    fn token_acts_as_its_owner_only_with_the_account_scope() {
        let admin = person("admin", &[]);
        let narrow = token("pat", &["a"], Some(&admin));
        assert!(!narrow.is_admin() && !narrow.acts_as_person() && narrow.may_read());
        assert_eq!(narrow.sight(), VisibleSources::Only(vec!["a".into()]));
        let account = token("pat", &["account"], Some(&admin));
        assert!(!account.is_admin() && account.acts_as_person());
        assert_eq!(account.sight(), VisibleSources::All);
        assert!(!token("listener", &["a"], Some(&admin)).may_read());
        assert!(!token("listener", &["account"], Some(&admin)).acts_as_person());
    }
}
