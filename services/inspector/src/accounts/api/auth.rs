//! Sign-in, sign-out and sign-up.

use crate::accounts::session::{self, sign_in, sign_out};
use crate::accounts::signup::{Signup, sign_up};
use crate::http::error::Error;
use crate::http::{Created, Json, NoContent, RequestContext, WithHeader};
use hooks_inspector_api::accounts::{LoginRequest, LoginResponse, SignupRequest, SignupResponse};

/// Signs in with a password. Sets the cookies of the session and of the known browser.
pub(crate) async fn login(
    context: RequestContext,
    Json(input): Json<LoginRequest>,
) -> Result<WithHeader<WithHeader<Json<LoginResponse>>>, Error> {
    let LoginRequest { email, password } = input;
    // PostgreSQL rejects text with NUL.
    if email.trim().is_empty() || password.is_empty() || email.contains('\0') {
        return Err(Error::invalid("email and password required"));
    }

    let previous_session = context.caller.session_id();
    let signed_in = sign_in(
        &context.state,
        &context.incoming,
        previous_session,
        &email,
        &password,
    )
    .await?;
    let session::SignedIn {
        user,
        csrf,
        session_cookie,
        browser_cookie,
    } = signed_in;

    let view = LoginResponse {
        user_id: user.id,
        email: user.email,
        name: user.name,
        role: user.role,
        csrf_token: csrf,
    };
    let response = WithHeader(Json(view), "Set-Cookie", session_cookie);
    Ok(WithHeader(response, "Set-Cookie", browser_cookie))
}

pub(crate) async fn logout(context: RequestContext) -> Result<WithHeader<NoContent>, Error> {
    let cookie = sign_out(&context.state, &context.incoming, &context.caller).await?;
    Ok(WithHeader(NoContent, "Set-Cookie", cookie))
}

pub(crate) async fn signup(
    context: RequestContext,
    Json(input): Json<SignupRequest>,
) -> Result<Created<SignupResponse>, Error> {
    let signup = Signup {
        code: &input.code,
        email: &input.email,
        name: &input.name,
        password: &input.password,
    };

    let user = sign_up(&context.state, &context.incoming, &signup).await?;
    Ok(Created(SignupResponse {
        user_id: user.id,
        email: user.email,
        role: user.role,
    }))
}
