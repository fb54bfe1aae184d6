//! Leaves logins out of the keys of environments. Tokens expire within hours, and a new one installs the same packages.

use crate::secrets::TaskSecrets;

/// The variables of uv, Poetry and conda that hold a login have one of these words in their names.
const LOGIN_WORDS: [&str; 3] = ["USERNAME", "PASSWORD", "TOKEN"];

/// The part of a variable's value that stays when a login is renewed. A secret counts by its name alone.
pub(super) fn lasting_part(name: &str, value: &str, secrets: &TaskSecrets) -> String {
    if let Some(secret) = secrets.name_of(value) {
        return secret.to_owned();
    }
    if name.split('_').any(|word| LOGIN_WORDS.contains(&word)) {
        return String::new();
    }
    Vec::from_iter(value.split_whitespace().map(without_user)).join(" ")
}

/// A URL without its `user:password@`.
fn without_user(word: &str) -> String {
    let Some((scheme, rest)) = word.split_once("//") else { return word.to_owned() };
    let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    let host = authority.rsplit('@').next().unwrap_or(authority);
    format!("{scheme}//{host}{path}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_logins_are_left_out() {
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join("index"), "https://h/t/abc/simple").unwrap();
        let secrets = TaskSecrets::read(directory.path(), &["index".into()].into()).await.unwrap();
        for (name, value, expected) in [
            ("UV_INDEX_CORP_PASSWORD", "first", ""),
            ("POETRY_PYPI_TOKEN_CORP", "first", ""),
            ("UV_INDEX", "a=https://u:p@w@h/x@y https://t@i", "a=https://h/x@y https://i"),
            ("PIP_INDEX_URL", "https://h/t/abc/simple", "index"),
            ("HF_TOKENIZERS_VERSION", "1.0", "1.0"),
        ] {
            assert_eq!(lasting_part(name, value, &secrets), expected);
        }
    }
}
