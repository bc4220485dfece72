//! The keys `places` and `unplaced`.

use super::{GOOD, problems_of};

#[test]
fn each_mistake_in_the_places_of_a_name_is_explained() {
    let good = GOOD.replace("[cluster]", "[cluster]\nsurvive = 'region'");
    for (lines, words) in [
        ("places = {}", "places: empty"),
        ("places = ['us-east']", "a table is needed"),
        ("places.us = []", "places.us: empty"),
        ("places.US = ['us-east']", "is not a name"),
        ("places.us = ['us-eest']", "did you mean \"us-east\""),
        ("places.eu = ['eu-central']", "is a witness"),
        ("places.us = ['us-east']", "carts@us has one region"),
        ("places.us = ['us-east']\nscope = 'region'", "together"),
        ("places.us = ['us-east']\nhome = ['us-east']", "unplaced"),
        ("unplaced = true", "no effect without places"),
    ] {
        let problems = problems_of(&format!("{good}[singletons.carts]\n{lines}"));
        assert!(problems.contains(words), "{lines}: {problems}");
    }
}
