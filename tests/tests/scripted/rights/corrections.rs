//! A person gets and corrects their own data, also where another person or a quota is involved.

use crate::cluster::{Setup, run_with};
use crate::common::tenant::Tenant;
use crate::common::threads::write;

#[test]
fn an_export_has_the_persons_own_words_about_another() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = &Tenant::with_policy(cluster, "own-words").await;
        shop.run("conversation create --ref t --visitor anna").await;
        write(shop, "append --from visitor --text rude").await;
        write(shop, "edit --seq 1 --text rude --about courier-7").await;
        for (directory, options) in [("full", ""), ("portable", "--portable")] {
            let export = shop.export("anna", directory, options).await;
            assert!(
                export.contains(r#""rude""#) && !export.contains("courier-7"),
                "{export}"
            );
        }
        shop.run("subject restrict courier-7").await;
        assert!(!shop.export("anna", "restricted", "").await.contains(r#""rude""#));
    });
}
