//! The caller of a request and their permissions.

use crate::accounts::store::tokens::TokenRights;
use hooks_core::secrets::token::{ACCOUNT_SCOPE, is_reserved_scope};
use hooks_inspector_api::Role;
use hooks_inspector_api::accounts::{Token, User};
use hooks_inspector_domain::store::audit::Actor;
use std::net::IpAddr;
use time::OffsetDateTime;
use uuid::Uuid;

/// A signed-in browser.
#[derive(Debug, Clone)]
pub struct Browser {
    pub session_id: Uuid,
    /// The CSRF token that the browser must send with every request that changes something.
    pub csrf: String,
}

/// The caller of a request. The default is an anonymous caller.
#[derive(Debug, Clone, Default)]
pub struct Caller {
    /// The signed-in user or the token's owner. This is never a deactivated user.
    pub user: Option<User>,
    pub browser: Option<Browser>,
    pub token: Option<Token>,
    /// What the token may do.
    pub rights: Option<TokenRights>,
}

/// The result of checking a request's credentials. The default is an anonymous caller.
#[derive(derive_more::Debug, Default)]
pub struct Identification {
    pub caller: Caller,
    /// The `Set-Cookie` header to respond with, if the session was extended.
    #[debug(skip)]
    pub renewed_cookie: Option<String>,
}

/// The sources that a caller may see.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VisibleSources {
    All,
    Only(Vec<String>),
}

impl VisibleSources {
    /// The names of the sources. None stands for all.
    pub fn names(&self) -> Option<&[String]> {
        match self {
            VisibleSources::All => None,
            VisibleSources::Only(sources) => Some(sources),
        }
    }

    pub fn covers(&self, source: &str) -> bool {
        match self {
            VisibleSources::All => true,
            VisibleSources::Only(sources) => sources.iter().any(|name| name == source),
        }
    }
}

impl Caller {
    /// A user without a session or a token. This is for auditing what happens before they are
    /// signed in, such as their sign-up.
    pub fn for_user(user: User) -> Self {
        Self {
            user: Some(user),
            ..Self::default()
        }
    }

    /// A user who is signed in in a browser.
    pub fn in_browser(user: User, browser: Browser) -> Self {
        Self {
            browser: Some(browser),
            ..Self::for_user(user)
        }
    }

    pub fn is_anonymous(&self) -> bool {
        self.user.is_none() && self.token.is_none()
    }

    /// The id under which the request counts against quotas. Anonymous callers share one id.
    pub fn client_id(&self) -> Uuid {
        if let Some(rights) = &self.rights {
            return rights.client_id;
        }
        self.user.as_ref().map_or(Uuid::nil(), |user| user.id)
    }

    /// The caller's role in this request. A token can have a lower role than its owner.
    pub fn role(&self) -> Role {
        if self.token.is_some() {
            return match &self.rights {
                Some(rights) if rights.is_admin => Role::Admin,
                Some(rights) if rights.is_operator => Role::Operator,
                _ => Role::Member,
            };
        }

        match &self.user {
            Some(user) => user.role,
            None => Role::Member,
        }
    }

    pub fn is_admin(&self) -> bool {
        self.role() == Role::Admin
    }

    /// Whether the caller is an operator or an administrator.
    pub fn is_operator(&self) -> bool {
        matches!(self.role(), Role::Operator | Role::Admin)
    }

    /// Whether the caller is an administrator, or has a token with the scope `credentials`.
    pub fn reads_credentials(&self) -> bool {
        let rights = self.rights.as_ref();
        self.is_admin() || rights.is_some_and(|rights| rights.reads_credentials)
    }

    /// Whether the caller is a signed-in browser or a personal token with the scope `account`.
    pub fn acts_as_user(&self) -> bool {
        match &self.token {
            Some(token) => self.user.is_some() && token.is_pat() && token.has_scope(ACCOUNT_SCOPE),
            None => self.user.is_some(),
        }
    }

    /// Whether the caller may read anything. Listener tokens may not, because they are only for the
    /// subscribe service.
    pub fn may_read(&self) -> bool {
        let Some(token) = &self.token else {
            return self.user.is_some();
        };
        if self.is_admin() {
            return true;
        }

        // Every scope that is not reserved is the name of a source.
        let names_a_source = token.scopes.iter().any(|scope| !is_reserved_scope(scope));
        let has_account_scope = token.scopes.iter().any(|scope| scope == ACCOUNT_SCOPE);
        let is_personal_token = token.is_pat();
        is_personal_token && (names_a_source || has_account_scope)
    }

    /// The sources that the caller may see. A token never sees more than its owner.
    pub fn visible_sources(&self) -> VisibleSources {
        if self.token.is_some() {
            let Some(rights) = &self.rights else {
                return VisibleSources::Only(Vec::new());
            };
            return match &rights.reads {
                Some(sources) => VisibleSources::Only(sources.clone()),
                None => VisibleSources::All,
            };
        }

        match &self.user {
            Some(user) if user.is_admin() => VisibleSources::All,
            Some(user) => VisibleSources::Only(user.sources.clone()),
            None => VisibleSources::Only(Vec::new()),
        }
    }

    /// The user who is responsible for what the caller creates. For a token without an owner, that
    /// is the user who created the token.
    pub fn creator(&self) -> Option<Uuid> {
        self.user_id()
            .or_else(|| self.token.as_ref()?.created_by_user_id)
    }

    /// When the caller's token expires. Tokens and invites that the caller creates expire no later.
    pub fn expires_at(&self) -> Option<OffsetDateTime> {
        self.token.as_ref()?.expires_at.map(Into::into)
    }

    pub fn user_id(&self) -> Option<Uuid> {
        self.user.as_ref().map(|user| user.id)
    }

    /// The id of the caller's session, if they use a browser.
    pub fn session_id(&self) -> Option<Uuid> {
        self.browser.as_ref().map(|browser| browser.session_id)
    }

    /// The caller of a request as the audit log records them.
    pub fn actor(&self, origin: &RequestOrigin) -> Actor {
        Actor {
            name: self.name(),
            user_id: self.user_id(),
            token_id: self.token.as_ref().map(|token| token.id),
            session_id: self.session_id(),
            address: origin.address,
            request_id: Some(origin.request_id.clone()),
        }
    }

    fn name(&self) -> String {
        match (&self.user, &self.token) {
            (Some(user), _) => user.email.clone(),
            (None, Some(token)) => format!("token {}", token.name),
            (None, None) => "anonymous".to_owned(),
        }
    }
}

/// Where a request came from, for the audit log.
#[derive(Debug, Clone, Default)]
pub struct RequestOrigin {
    pub address: Option<IpAddr>,
    pub user_agent: String,
    pub request_id: String,
}
