package example;

import org.hyperledger.fabric.contract.Context;
import org.hyperledger.fabric.contract.ContractInterface;
import org.hyperledger.fabric.contract.annotation.Contract;
import org.hyperledger.fabric.contract.annotation.Default;
import org.hyperledger.fabric.contract.annotation.Transaction;

/** A key-value contract for the tests of Java support. */
@Contract(name = "store")
@Default
public final class Store implements ContractInterface {
    @Transaction
    public void put(final Context context, final String key, final String value) {
        System.out.println("storing " + key);
        context.getStub().putStringState(key, value);
    }

    @Transaction(intent = Transaction.TYPE.EVALUATE)
    public String get(final Context context, final String key) {
        return context.getStub().getStringState(key);
    }

    @Transaction(intent = Transaction.TYPE.EVALUATE)
    public boolean canRead(final Context context, final String path) {
        return new java.io.File(path).canRead();
    }

    @Transaction(intent = Transaction.TYPE.EVALUATE)
    public String region(final Context context) {
        return java.util.Locale.getDefault() + " " + java.util.TimeZone.getDefault().getID();
    }
}
