//! Round-trip measurements bound the distances between nodes and disprove impossible locations.

use eunoe_evidence::{AttestationError, NotShown, Residency, ResidencyError, ResidencyReport};

use crate::log_fixture::{answered, answered_by, attest_key, base64, measured_by, node_keys, policy};
use crate::residency::{admitted, assembled_with, log_with, root, suspended};

fn site(name: &str, coordinates: &str) -> String {
    let evidence = base64(&[8; 32]);
    format!(
        r#"{{"coordinates":"{coordinates}","evidence":"{evidence}","site":"{name}","t":"eunoe/site@v1","time":45}}"#
    )
}

/// Two nodes in Frankfurt, and one that claims to be in Dublin, more than 1,000 km away.
fn entries() -> Vec<String> {
    let mut entries = vec![
        r#"{"policy":"EU27","t":"eunoe/policy@v1"}"#.to_owned(),
        admitted(1, "de/fra/fra1"),
        admitted(2, "de/fra/fra2"),
        admitted(3, "ie/dub/dub1"),
    ];
    entries.extend((1..=3).map(|node| node_keys(node, &attest_key(node))));
    entries.extend([
        site("de/fra/fra1", "50.110,8.682"),
        site("de/fra/fra2", "50.120,8.740"),
        site("ie/dub/dub1", "53.350,-6.260"),
    ]);
    entries
}

/// Node 1's measurements of the others.
fn near_and_far(dublin_us: u64) -> Vec<String> {
    vec![answered(1, &[(2, 400), (3, dublin_us)]), answered(2, &[(1, 400)])]
}

/// Builds a report whose summary has the root hash of `summarised`.
fn report(
    entries: &[String],
    summarised: &[String],
    measured: &[String],
) -> Result<ResidencyReport, ResidencyError> {
    let count = entries.len();
    let entries_root = base64(&root(entries));
    let measured_field = match summarised {
        [] => String::new(),
        _ => format!(r#""measured":"{}","#, base64(&root(summarised))),
    };
    let summary = format!(
        r#"{{"count":{count},{measured_field}"root":"{entries_root}","t":"eunoe/residency@v1","time":60}}"#
    );
    assembled_with(&log_with(entries, summary), entries, measured)
}

fn verified(entries: &[String], measured: &[String]) -> Residency {
    let report = report(entries, measured, measured).unwrap();
    let read = ResidencyReport::parse(report.to_string().as_bytes()).unwrap();
    assert_eq!(read, report);
    read.verify(&policy()).unwrap().0
}

#[test]
fn r1_faster_than_light_response_disproves_a_location() {
    let residency = verified(&entries(), &near_and_far(3_000));
    let far = residency.distances[1];
    assert_eq!(
        (far.by, far.peer, far.round_trip_us, far.time_ms),
        (1, 3, 3_000, 55)
    );
    assert_eq!((far.within_km, far.apart_km), (450, Some(1_076)));
    assert!(far.is_too_near());
    let too_close = NotShown::TooNear { by: 1, peer: 3 };
    assert_eq!(residency.require_within(100_000), Err(too_close));

    // A slow response disproves no claim and gives only a weak bound.
    let residency = verified(&entries(), &near_and_far(20_000));
    assert!(!residency.distances.iter().any(|one| one.is_too_near()));
    assert_eq!(residency.require_within(3_000), Ok(()));
    let far = NotShown::TooFar { node: 3, km: 2_000 };
    assert_eq!(residency.require_within(2_000), Err(far));
}

#[test]
fn r4_relay_with_the_key_but_no_data_proves_only_the_key() {
    let by = |node, answers: &[(u64, u64, u64)]| measured_by(&attest_key(node), node, answers);
    for (data_us, within_km) in [(60_000, Some(8_994)), (0, None)] {
        let measurements = [
            by(1, &[(2, 400, 400), (3, 9_000, data_us)]),
            by(2, &[(1, 400, 400)]),
        ];
        let residency = verified(&entries(), &measurements);
        let relayed = residency.distances[1];
        assert_eq!(relayed.within_km, 1_350);
        assert_eq!(relayed.data.map(|data| data.within_km), within_km);
        let node = 3;
        let km = 1_500;
        assert_eq!(
            residency.require_within(km),
            Err(NotShown::DataTooFar { node, km })
        );
    }
}

#[test]
fn distant_pairs_do_not_satisfy_the_distance_limit() {
    let mut entries = entries();
    entries.extend([admitted(4, "ie/dub/dub2"), node_keys(4, &attest_key(4))]);
    let within = |km: u64, first: &[(u64, u64)]| {
        let pair = [answered(2, &[(1, 400)]), answered(3, &[(4, 400)])];
        let mut measurements = vec![answered(1, first)];
        measurements.extend(pair);
        measurements.push(answered(4, &[(3, 400)]));
        verified(&entries, &measurements).require_within(km)
    };
    let one = 1;
    let other = 3;
    let km = 60;
    assert_eq!(within(km, &[(2, 400)]), Err(NotShown::Apart { one, other, km }));
    let far = [(2, 400), (3, 9_000)];
    assert_eq!(within(km, &far), Err(NotShown::Apart { one, other, km }));
    assert_eq!(within(1_500, &far), Ok(()));
}

#[test]
fn no_distance_is_proved_without_measurements() {
    let residency = verified(&entries(), &[]);
    assert!(residency.distances.is_empty());
    let too_far = NotShown::TooFar { node: 1, km: 20_000 };
    assert_eq!(residency.require_within(20_000), Err(too_far));

    // Without a site record there is a bound, but nothing to compare it with.
    let without: Vec<String> = entries().into_iter().take(7).collect();
    let residency = verified(&without, &near_and_far(3_000));
    assert_eq!(residency.distances[1].apart_km, None);
    assert_eq!(residency.require_within(450), Ok(()));
}

#[test]
fn self_measurements_and_stale_measurements_are_ignored() {
    let measurements = [answered(1, &[(1, 1), (2, 400)]), answered(2, &[(1, 400), (2, 1)])];
    let alone = verified(&entries()[..7], &[measurements[0].clone()]);
    let too_far = NotShown::TooFar { node: 1, km: 60 };
    assert_eq!(alone.require_within(60), Err(too_far));

    let mut entries = entries();
    entries.push(suspended(3, 50));
    let mut residency = verified(&entries, &measurements);
    assert_eq!(residency.require_within(60), Ok(()));
    // Nodes attest daily. If they have stopped, they may have been moved since.
    residency.until_ms += 3 * 24 * 3_600_000;
    assert_eq!(residency.require_within(60), Err(too_far));
}

#[test]
fn suspended_node_is_excluded_from_the_distance_check() {
    let mut entries = entries();
    entries.push(suspended(3, 50));
    let residency = verified(&entries, &near_and_far(3_000));
    assert_eq!(residency.require_within(60), Ok(()));
    entries.push(suspended(2, 50));
    let residency = verified(&entries, &near_and_far(3_000));
    let alone = NotShown::TooFar { node: 1, km: 60 };
    assert_eq!(residency.require_within(60), Err(alone));
}

#[test]
fn measurements_must_be_signed_and_complete() {
    let entries = entries();
    let all = near_and_far(3_000);
    let mut reversed = all.clone();
    reversed.reverse();
    for other in [&all[..1], &all[1..], &reversed[..], &all[..0]] {
        assert_eq!(report(&entries, &all, other), Err(ResidencyError::OtherEntries));
        assert_eq!(report(&entries, other, &all), Err(ResidencyError::OtherEntries));
    }
    let error_for = |entry: String| {
        let measurements = [entry];
        report(&entries, &measurements, &measurements).unwrap_err()
    };
    let forged = error_for(answered_by(&attest_key(2), 1, &[(3, 1)]));
    let node = 1;
    let error = AttestationError::Signature;
    assert_eq!(forged, ResidencyError::Word { node, error });
    let node = 4;
    let error = AttestationError::NoKey;
    assert_eq!(
        error_for(answered(4, &[(3, 1)])),
        ResidencyError::Word { node, error }
    );
    // An attestation of another type is not a measurement, regardless of its signer.
    let keys = error_for(node_keys(1, &attest_key(1)));
    assert_eq!(keys, ResidencyError::Field("measured"));
}

#[test]
fn every_bit_of_a_measurement_counts() {
    let entries = entries();
    let measurements = near_and_far(3_000);
    let policy = policy();
    let text = report(&entries, &measurements, &measurements)
        .unwrap()
        .to_string();
    let start = text.find(r#""measured""#).unwrap();
    let end = text.find(r#""origin""#).unwrap();
    for bit in start * 8..end * 8 {
        let mut flipped = text.clone().into_bytes();
        flipped[bit / 8] ^= 1 << (bit % 8);
        let verdict = ResidencyReport::parse(&flipped).map(|report| report.verify(&policy));
        assert!(!matches!(verdict, Ok(Ok(_))), "bit {bit}: {verdict:?}");
    }
}
