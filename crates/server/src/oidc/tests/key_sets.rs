//! Reading and reloading the issuer's keys.

use std::assert_matches;

use super::*;

#[test]
fn keys_are_reloaded_and_a_broken_file_changes_nothing() {
    let fixture = TestIssuer::new();
    let issuer = fixture.issuer();
    assert_eq!(issuer.reload().unwrap(), ReloadOutcome::Unchanged);
    let token = fixture.token(&valid_claims());
    std::fs::write(fixture.path(), "{").unwrap();
    let error = issuer.reload().unwrap_err();
    assert!(error.to_string().contains("jwks.json"), "{error}");
    assert_eq!(
        issuer.reload().unwrap(),
        ReloadOutcome::StillInvalid,
        "the same contents are reported only once"
    );
    assert!(issuer.verify(&token).is_ok());
    let new = pair(&PKCS_ED25519);
    fixture.publish(&[ed_jwk("n", &new)]);
    assert_eq!(issuer.reload().unwrap(), ReloadOutcome::Reloaded);
    assert_eq!(issuer.verify(&token).err(), Some(TokenError::UnknownKey));
    let new = EncodingKey::from_ed_der(&new.serialize_der());
    let token = signed(&new, Algorithm::EdDSA, Some("n"), &valid_claims());
    assert!(issuer.verify(&token).is_ok());
}

#[test]
fn a_well_formed_set_without_the_key_revokes_it_immediately() {
    let fixture = TestIssuer::new();
    let issuer = fixture.issuer();
    let token = fixture.token(&valid_claims());
    fixture.publish(&[]);
    assert_eq!(issuer.reload().unwrap(), ReloadOutcome::Reloaded);
    assert_eq!(issuer.verify(&token).err(), Some(TokenError::UnknownKey));
    assert_eq!(
        fixture.issuer().verify(&token).err(),
        Some(TokenError::UnknownKey),
        "a node also starts with an empty set"
    );
    fixture.publish(&[ed_jwk("e", &fixture.ed)]);
    assert_eq!(issuer.reload().unwrap(), ReloadOutcome::Reloaded);
    assert!(issuer.verify(&token).is_ok());
    // A set with only an unknown kind of key is an error, and the old keys are dropped because it does not
    // list them.
    fixture.publish(&[json!({"kty": "new"})]);
    assert!(issuer.reload().is_err());
    assert_eq!(issuer.verify(&token).err(), Some(TokenError::UnknownKey));
}

#[test]
fn keys_stay_trusted_for_an_hour_if_the_file_is_missing_or_torn() {
    let later = |minutes: u64| Instant::now() + Duration::from_secs(60 * minutes);
    let fixture = TestIssuer::new();
    let token = fixture.token(&valid_claims());
    for contents in [None, Some("{")] {
        fixture.publish(&[ed_jwk("e", &fixture.ed)]);
        let issuer = fixture.issuer();
        // The hour starts when the file was last seen valid, not when it was loaded.
        assert_eq!(issuer.reload_at(later(30)).unwrap(), ReloadOutcome::Unchanged);
        match contents {
            None => std::fs::remove_file(fixture.path()).unwrap(),
            Some(contents) => std::fs::write(fixture.path(), contents).unwrap(),
        }
        assert!(issuer.reload_at(later(31)).is_err());
        assert_eq!(issuer.reload_at(later(89)).unwrap(), ReloadOutcome::StillInvalid);
        assert!(issuer.verify_at(&token, later(89)).is_ok());
        // Keys expire even if a hung disk prevents the file from being reloaded.
        assert_eq!(
            issuer.verify_at(&token, later(91)).err(),
            Some(TokenError::UnknownKey)
        );
        assert!(issuer.reload_at(later(91)).is_err(), "the expiry is reported");
        assert_eq!(issuer.reload_at(later(92)).unwrap(), ReloadOutcome::StillInvalid);
        fixture.publish(&[ed_jwk("e", &fixture.ed)]);
        assert_eq!(issuer.reload_at(later(93)).unwrap(), ReloadOutcome::Reloaded);
        assert!(issuer.verify_at(&token, later(93)).is_ok());
    }
}

#[test]
fn ambiguous_or_unusable_key_sets_are_rejected() {
    let key = pair(&PKCS_ED25519);
    let parse =
        |keys: &[Value]| keys::parse(json!({"keys": keys}).to_string().as_bytes()).map(|set| set.by_id.len());
    let good = ed_jwk("a", &key);
    let mut encrypts = good.clone();
    let mut nameless = good.clone();
    let mut other = good.clone();
    encrypts["use"] = json!("enc");
    nameless.as_object_mut().unwrap().remove("kid");
    other["alg"] = json!("HS256");
    let secret = json!({"kty": "oct", "k": "c2VjcmV0", "kid": "s"});
    assert_eq!(
        parse(&[good.clone(), secret.clone(), json!({"kty": "new"})]),
        Ok(1)
    );
    let short = json!({"kty": "RSA", "kid": "r", "n": URL_SAFE_NO_PAD.encode([255; 128]), "e": "AQAB"});
    for (key, problem) in [
        (encrypts, "is not for signatures"),
        (nameless, "has no `kid`"),
        (other, "has an `alg`"),
        (secret, "is none of"),
        (short, "does not have between"),
        (
            json!({"kty": "RSA", "kid": "r", "x5c": ["AQAB"]}),
            "has no valid `n`",
        ),
    ] {
        let alone = parse(std::slice::from_ref(&key)).unwrap_err().to_string();
        assert!(alone.contains(&format!("key number 1 {problem}")), "{alone}");
        let fixture = TestIssuer::new();
        fixture.publish(&[good.clone(), key]);
        let warnings = fixture.issuer().warnings();
        let expected = format!("key number 2 {problem}");
        assert_matches!(
            &warnings[..], [only] if only.contains(&expected),
            "{warnings:?}"
        );
    }
    assert_eq!(parse(&[]), Ok(0));
    assert_eq!(parse(&[good.clone(), good]), Err(KeySetError::SameId));
    let many: Vec<_> = (0..65).map(|id| ed_jwk(&id.to_string(), &key)).collect();
    assert_eq!(parse(&many), Err(KeySetError::TooMany));
    assert_eq!(keys::parse(b"[]").err(), Some(KeySetError::Malformed));
}

#[test]
fn keys_that_are_unusable_at_start_up_are_loaded_later() {
    let fixture = TestIssuer::new();
    let config = fixture.issuer().inner.config.clone();
    let token = fixture.token(&valid_claims());
    let keys = std::fs::read(fixture.path()).unwrap();
    for content in [None, Some(""), Some("{\"keys\": [")] {
        match content {
            None => std::fs::remove_file(fixture.path()).unwrap(),
            Some(content) => std::fs::write(fixture.path(), content).unwrap(),
        }
        let issuer = Issuer::load_or_reject_all(&config);
        assert_eq!(issuer.verify(&token).err(), Some(TokenError::UnknownKey));
        assert_matches!(issuer.reload(), Ok(ReloadOutcome::StillInvalid) | Err(_));
        std::fs::write(fixture.path(), &keys).unwrap();
        assert_eq!(issuer.reload().unwrap(), ReloadOutcome::Reloaded);
        assert!(issuer.verify(&token).is_ok());
    }
}

#[test]
fn keys_are_read_as_issuers_publish_them() {
    let fixture = TestIssuer::new();
    let claims = valid_claims();
    let rsa = pair(&rcgen::PKCS_RSA_SHA256);
    let curve = pair(&rcgen::PKCS_ECDSA_P384_SHA384);
    // In DER, the modulus has a leading zero as in Java, and is followed by the exponent 65537.
    let modulus = &rsa.der_bytes()[8..265];
    let point = curve.der_bytes();
    assert_eq!(modulus[0], 0);
    let signed_integer = |bytes: &[u8]| STANDARD.encode([&[0], bytes].concat());
    fixture.publish(&[
        json!({"kty": "RSA", "kid": "r", "n": STANDARD.encode(modulus), "e": "AAEAAQ=="}),
        json!({"kty": "EC", "crv": "P-384", "kid": "c", "x": signed_integer(&point[1..49]), "y": signed_integer(&point[49..])}),
    ]);
    // PKCS#8 has a header of 26 bytes before the RSA key.
    let rsa = EncodingKey::from_rsa_der(&rsa.serialized_der()[26..]);
    let curve = EncodingKey::from_ec_der(curve.serialized_der());
    let issuer = fixture.issuer();
    assert_eq!(issuer.warnings(), Vec::<String>::new());
    for (key, algorithm, id) in [
        (&rsa, Algorithm::RS256, "r"),
        (&rsa, Algorithm::RS512, "r"),
        (&rsa, Algorithm::PS384, "r"),
        (&curve, Algorithm::ES384, "c"),
    ] {
        let token = signed(key, algorithm, Some(id), &claims);
        assert_eq!(issuer.verify(&token).err(), None, "{algorithm:?}");
    }
}

/// Serves a file over HTTP, and returns its address.
fn serve(path: PathBuf) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/keys", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            BufReader::new(&stream)
                .lines()
                .map_while(Result::ok)
                .find(String::is_empty);
            let (status, body) =
                std::fs::read_to_string(&path).map_or((404, String::new()), |body| (200, body));
            write!(
                stream,
                "HTTP/1.1 {status} X\r\ncontent-length: {}\r\n\r\n{body}",
                body.len()
            )
            .unwrap();
        }
    });
    url
}

#[test]
fn fetched_keys_follow_a_rotation_and_outlast_an_outage_for_an_hour() {
    let fixture = TestIssuer::new();
    let start = Instant::now();
    let config = Oidc {
        jwks_url: Some(serve(fixture.path())),
        ..fixture.issuer().inner.config.clone()
    };
    let issuer = Issuer::load_at(&config, start).unwrap();
    let after = |seconds| start + Duration::from_secs(seconds);
    let accepts = |id, seconds| {
        let _outcome = issuer.reload_at(after(seconds));
        let token = signed(&fixture.ed_key(), Algorithm::EdDSA, Some(id), &valid_claims());
        issuer.verify_at(&token, after(seconds)).is_ok()
    };
    assert!(accepts("e", 1));
    fixture.publish(&[ed_jwk("new", &fixture.ed)]);
    assert!(accepts("e", 5));
    // The refused token makes the next check fetch the keys.
    assert!(!accepts("new", 10) && accepts("new", 15));
    fixture.publish(&[ed_jwk("e", &fixture.ed)]);
    assert!(accepts("new", 70) && !accepts("new", 76));
    std::fs::remove_file(fixture.path()).unwrap();
    let error = issuer.reload_at(after(140)).unwrap_err().to_string();
    assert!(error.ends_with("the address answers with status 404"), "{error}");
    assert!(accepts("e", 3_000) && !accepts("e", 3_700));
}
