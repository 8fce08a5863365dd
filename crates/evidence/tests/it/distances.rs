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
    summed: &[String],
    measured: &[String],
) -> Result<ResidencyReport, ResidencyError> {
    let (count, places) = (entries.len(), base64(&root(entries)));
    let known = match summed {
        [] => String::new(),
        _ => format!(r#""measured":"{}","#, base64(&root(summed))),
    };
    let summary =
        format!(r#"{{"count":{count},{known}"root":"{places}","t":"eunoe/residency@v1","time":60}}"#);
    assembled_with(&log_with(entries, summary), entries, measured)
}

fn shown(entries: &[String], measured: &[String]) -> Residency {
    let report = report(entries, measured, measured).unwrap();
    let read = ResidencyReport::parse(report.to_string().as_bytes()).unwrap();
    assert_eq!(read, report);
    read.verify(&policy()).unwrap().0
}

#[test]
fn r1_an_answer_that_is_there_before_light_could_be_convicts_a_claim() {
    let residency = shown(&entries(), &near_and_far(3_000));
    let far = residency.distances[1];
    assert_eq!(
        (far.by, far.peer, far.round_trip_us, far.time_ms),
        (1, 3, 3_000, 55)
    );
    assert_eq!((far.within_km, far.apart_km), (450, Some(1_076)));
    assert!(far.is_too_near());
    let convicted = NotShown::TooNear { by: 1, peer: 3 };
    assert_eq!(residency.require_within(100_000), Err(convicted));

    // A slow response disproves no claim and gives only a weak bound.
    let residency = shown(&entries(), &near_and_far(20_000));
    assert!(!residency.distances.iter().any(|one| one.is_too_near()));
    assert_eq!(residency.require_within(3_000), Ok(()));
    let far = NotShown::TooFar { node: 3, km: 2_000 };
    assert_eq!(residency.require_within(2_000), Err(far));
}

#[test]
fn r4_a_relay_with_a_nodes_key_and_without_its_data_shows_the_key_alone() {
    let by = |node, answers: &[(u64, u64, u64)]| measured_by(&attest_key(node), node, answers);
    for (data_us, within_km) in [(60_000, Some(8_994)), (0, None)] {
        let words = [
            by(1, &[(2, 400, 400), (3, 9_000, data_us)]),
            by(2, &[(1, 400, 400)]),
        ];
        let residency = shown(&entries(), &words);
        let relayed = residency.distances[1];
        assert_eq!(relayed.within_km, 1_350);
        assert_eq!(relayed.data.map(|data| data.within_km), within_km);
        let (node, km) = (3, 1_500);
        assert_eq!(
            residency.require_within(km),
            Err(NotShown::DataTooFar { node, km })
        );
    }
}

#[test]
fn pairs_that_are_far_from_each_other_are_no_cluster_in_one_place() {
    let mut entries = entries();
    entries.extend([admitted(4, "ie/dub/dub2"), node_keys(4, &attest_key(4))]);
    let within = |km: u64, first: &[(u64, u64)]| {
        let pair = [answered(2, &[(1, 400)]), answered(3, &[(4, 400)])];
        let mut words = vec![answered(1, first)];
        words.extend(pair);
        words.push(answered(4, &[(3, 400)]));
        shown(&entries, &words).require_within(km)
    };
    let (one, other, km) = (1, 3, 60);
    assert_eq!(within(km, &[(2, 400)]), Err(NotShown::Apart { one, other, km }));
    let far = [(2, 400), (3, 9_000)];
    assert_eq!(within(km, &far), Err(NotShown::Apart { one, other, km }));
    assert_eq!(within(1_500, &far), Ok(()));
}

#[test]
fn where_nothing_was_measured_nothing_is_shown() {
    let residency = shown(&entries(), &[]);
    assert!(residency.distances.is_empty());
    let nobody = NotShown::TooFar { node: 1, km: 20_000 };
    assert_eq!(residency.require_within(20_000), Err(nobody));

    // Without a site record there is a bound, but nothing to compare it with.
    let without: Vec<String> = entries().into_iter().take(7).collect();
    let residency = shown(&without, &near_and_far(3_000));
    assert_eq!(residency.distances[1].apart_km, None);
    assert_eq!(residency.require_within(450), Ok(()));
}

#[test]
fn neither_a_nodes_own_word_nor_an_old_one_shows_that_it_is_near() {
    let words = [answered(1, &[(1, 1), (2, 400)]), answered(2, &[(1, 400), (2, 1)])];
    let alone = shown(&entries()[..7], &[words[0].clone()]);
    let nobody = NotShown::TooFar { node: 1, km: 60 };
    assert_eq!(alone.require_within(60), Err(nobody));

    let mut entries = entries();
    entries.push(suspended(3, 50));
    let mut residency = shown(&entries, &words);
    assert_eq!(residency.require_within(60), Ok(()));
    // Nodes attest daily. If they have stopped, they may have been moved since.
    residency.until_ms += 3 * 24 * 3_600_000;
    assert_eq!(residency.require_within(60), Err(nobody));
}

#[test]
fn a_node_in_doubt_shows_nothing_of_others_and_needs_not_be_shown() {
    let mut entries = entries();
    entries.push(suspended(3, 50));
    let residency = shown(&entries, &near_and_far(3_000));
    assert_eq!(residency.require_within(60), Ok(()));
    entries.push(suspended(2, 50));
    let residency = shown(&entries, &near_and_far(3_000));
    let alone = NotShown::TooFar { node: 1, km: 60 };
    assert_eq!(residency.require_within(60), Err(alone));
}

#[test]
fn a_measurement_is_the_word_of_its_node_and_none_is_missing() {
    let (entries, all) = (entries(), near_and_far(3_000));
    let mut turned = all.clone();
    turned.reverse();
    for other in [&all[..1], &all[1..], &turned[..], &all[..0]] {
        assert_eq!(report(&entries, &all, other), Err(ResidencyError::OtherEntries));
        assert_eq!(report(&entries, other, &all), Err(ResidencyError::OtherEntries));
    }
    let wrong = |word: String| {
        let words = [word];
        report(&entries, &words, &words).unwrap_err()
    };
    let forged = wrong(answered_by(&attest_key(2), 1, &[(3, 1)]));
    let (node, error) = (1, AttestationError::Signature);
    assert_eq!(forged, ResidencyError::Word { node, error });
    let (node, error) = (4, AttestationError::NoKey);
    assert_eq!(
        wrong(answered(4, &[(3, 1)])),
        ResidencyError::Word { node, error }
    );
    // An attestation of another type is not a measurement, regardless of its signer.
    let keys = wrong(node_keys(1, &attest_key(1)));
    assert_eq!(keys, ResidencyError::Field("measured"));
}

#[test]
fn every_bit_of_a_measurement_counts() {
    let (entries, words) = (entries(), near_and_far(3_000));
    let (policy, text) = (policy(), report(&entries, &words, &words).unwrap().to_string());
    let begin = text.find(r#""measured""#).unwrap();
    let end = text.find(r#""origin""#).unwrap();
    for bit in begin * 8..end * 8 {
        let mut flipped = text.clone().into_bytes();
        flipped[bit / 8] ^= 1 << (bit % 8);
        let verdict = ResidencyReport::parse(&flipped).map(|report| report.verify(&policy));
        assert!(!matches!(verdict, Ok(Ok(_))), "bit {bit}: {verdict:?}");
    }
}
