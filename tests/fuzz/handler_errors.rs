//! Checks that any response gives an error that keeps its limits and has no secret.

use crate::bodies;
use crate::random::Random;
use hooks_outgoing::handler_error::{HandlerError, MAX_HEADLINE_BYTES, headline, without_markup};
use hooks_verify::mask::Secrets;

const SECRET: &str = "open/sesame";
/// A body's beginning decides how it is read.
const BEGINNINGS: [&str; 4] = ["", "<!doctype html>", "{\"message\":\"", "[{"];
/// What error responses are made of, separated by `|`.
const PIECES: &str = "<h1>|</h1>|<p>|<pre>|</pre>|<br>|<b>|<table>|<svg>|</svg>|<title>|</title>|\
    <script type=application/json>|</script>|<!--|-->|&lt;|&#0;|&nbsp;|\"error\":|\"|\\\"|\\n|\\|\
    \n|\r\n| |:| {|KeyError|Message|Not Found|cus_aB|\u{1b}[2J|\
    <td>|<dd>|\"env\":|[|}|\
    open/sesame|open\\/sesame|open&sol;sesame|open/<i>sesame";

pub fn run(random: &mut Random) {
    let body = response(random);
    let max_bytes = *random.pick(&[0, 7, 300, 1024]);
    let is_cut_off = random.one_in(4);

    let mut secrets = Secrets::default();
    secrets.add(SECRET);
    let error = HandlerError::find(&body, is_cut_off, max_bytes, &|text| secrets.mask(text));

    assert!(error.stored.len() <= max_bytes);
    assert!(error.headline.len() <= MAX_HEADLINE_BYTES);
    assert!(!error.headline.contains('\n'));
    assert_eq!(headline(&error.stored), error.headline);
    for text in [
        &error.headline,
        &error.stored,
        &without_markup(&error.stored),
    ] {
        assert!(!text.contains(SECRET), "{error:?}");
    }
}

fn response(random: &mut Random) -> Vec<u8> {
    if random.one_in(5) {
        return bodies::any(random);
    }

    let pieces: Vec<&str> = PIECES.split('|').collect();
    let mut body = random.pick(&BEGINNINGS).as_bytes().to_vec();
    for _ in 0..random.below(80) {
        if random.one_in(4) {
            body.extend(random.bytes(80));
        } else {
            body.extend(random.pick(&pieces).bytes());
        }
    }
    body
}
