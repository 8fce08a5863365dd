//! The words that locales write in a numeric date and time, in lower case and without dots or spaces.

const MONTHS: &str = "january february march april may june july august september october november december";
const WEEKDAYS: &str = "monday tuesday wednesday thursday friday saturday sunday";
/// Words such as "at" and "o'clock".
const FILLERS: &str = "st nd rd th à às a la las alle ore ora um uhr om klo kl kell plkst o ob u v val h hs hrs \
                       min s pukul lúc στις в о у г р ж ч час בשעה น";
/// The periods of a 12-hour clock, each with the first of the twelve hours that it can stand for.
const PERIODS: [(i8, &str); 5] = [
    (
        0,
        "am vorm morgens vm fm ap dop de pd rn fh priekšp priešpiet öö pg sa pagi πμ проб претпл преподне дп \
         утра ص قظ לפנהצ पूर्वाह्न सुबह 上午 早上 清晨 凌晨 午前 오전 damanhã damadrugada delamañana delamadrugada \
         dumatin inthemorning",
    ),
    (6, "mittags noon meiodia delmediodía 中午"),
    (
        12,
        "pm nachm nachmittags nm em ip odp pop du md in eh pēcp popiet ös ptg ch sore μμ слоб попл поподне пп дня \
         م بظ אחהצ अपराह्न दोपहर शाम 下午 傍晚 午後 오후 datarde delatarde intheafternoon",
    ),
    (
        13,
        "abends malam вечера 晚上 danoite delanoche dusoir intheevening",
    ),
    (18, "nachts ночи रात 半夜 atnight midnight"),
];
/// Maximum words of one period.
const PERIOD_WORDS_MAX: usize = 3;

/// What the text between the numbers of a date and time states.
#[derive(Default)]
pub(super) struct Meaning {
    /// The first hour of the period of the day.
    pub(super) period: Option<i8>,
    pub(super) is_utc: bool,
    /// Whether it has a word that is not English.
    pub(super) has_foreign_word: bool,
    pub(super) has_unknown_word: bool,
}

impl Meaning {
    /// Adds the words between two numbers. Only those next to the time of day can be a period or a zone.
    pub(super) fn add(&mut self, gap: &str, adjoins_clock: bool) {
        let words = split(gap);
        let mut rest = words.as_slice();
        while let Some((word, later)) = rest.split_first() {
            if let Some((start, count)) = period(rest).filter(|_| adjoins_clock && self.period.is_none()) {
                self.period = Some(start);
                self.has_foreign_word |= !matches!(rest[..count].concat().as_str(), "am" | "pm");
                rest = &rest[count..];
                continue;
            }
            match word.as_str() {
                "z" | "utc" | "gmt" if adjoins_clock => self.is_utc = true,
                "t" | "at" => {}
                word if position(MONTHS, word).or(position(WEEKDAYS, word)).is_some() => {}
                word if has(FILLERS, word) => self.has_foreign_word = true,
                _ => {
                    self.has_foreign_word = true;
                    self.has_unknown_word = true;
                }
            }
            rest = later;
        }
    }
}

/// Returns the number of the English month that the text names.
pub(super) fn month(text: &str) -> Option<i16> {
    let index = split(text).iter().find_map(|word| position(MONTHS, word))?;
    Some(index as i16 + 1)
}

fn split(text: &str) -> Vec<String> {
    let separates =
        |c: char| (c.is_ascii() && !c.is_alphabetic() && c != '.') || "年月日分秒년월일분초".contains(c);
    let words = text.split(separates).map(|word| word.replace(['.', '״'], ""));
    words.filter(|word| word.contains(char::is_alphabetic)).collect()
}

/// Returns the period that the words start with, and how many words it has.
fn period(words: &[String]) -> Option<(i8, usize)> {
    (1..=words.len().min(PERIOD_WORDS_MAX)).rev().find_map(|count| {
        let joined = words[..count].concat();
        let (start, _) = PERIODS.iter().find(|(_, names)| has(names, &joined))?;
        Some((*start, count))
    })
}

fn has(list: &str, word: &str) -> bool {
    list.split(' ').any(|other| other == word)
}

/// Finds a name by at least three of its first letters.
fn position(names: &str, word: &str) -> Option<usize> {
    names
        .split(' ')
        .position(|name| word.len() >= 3 && name.starts_with(word))
}
